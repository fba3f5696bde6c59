# sizegate in front of mosquitto, with Docker Compose; see docs/integrations/compose.md.
name: sizegate

services:
  sizegate:
    build: ../..
    command:
      - --listen=0.0.0.0:1883
      - --upstream=mosquitto:1884
      - --limits-file=/limits/limits
      - --reload-interval=10s
      # No other instance takes over the clients, so a restart closes all connections at once.
      - --drain-timeout=0s
      - --linger=1s
    ports:
      # Only for this host. Require passwords before you change this to "1883:1883".
      - "127.0.0.1:1883:1883"
    volumes:
      # A folder: if only the file were mounted, the container would not see a file that replaces it.
      - ./compose/sizegate:/limits:ro
    depends_on: [mosquitto]
    restart: always
    # docs/guide/size-memory.md shows how many clients fit.
    mem_limit: 1g
    read_only: true
    cap_drop: [ALL]

  # The broker publishes no port, so clients on other hosts cannot bypass sizegate.
  mosquitto:
    image: docker.io/library/eclipse-mosquitto:2
    volumes:
      - ./compose/mosquitto:/mosquitto/config:ro
      - data:/mosquitto/data
    restart: always
    ulimits:
      # Each client needs one. Docker 29 gives a container 1,024, and mosquitto does not raise that limit.
      nofile: 65536

volumes:
  data:
