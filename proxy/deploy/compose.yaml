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
      - --state-dir=/state
    ports:
      # Only for this host. Require passwords before you change this to "1883:1883".
      - "127.0.0.1:1883:1883"
    volumes:
      # A folder: if only the file were mounted, the container would not see a file that replaces it.
      - ./compose/sizegate:/limits:ro
      # The observed sizes. A named volume gets the owner of /state in the image, which is sizegate's user.
      - sizegate-state:/state
    depends_on: [mosquitto]
    # With `unless-stopped`, a container that has received SIGHUP from Docker would stay down after the next boot.
    restart: always
    # Only a running sizegate answers, so `up --wait` fails for a faulty flag or file.
    healthcheck:
      test: [CMD, /sizegate, top, --once]
      interval: 10s
    # By default, Docker never rotates a log.
    logging: &bounded-log
      driver: json-file
      options: {max-size: 10m, max-file: "5"}
    # docs/reference/memory.md shows how many clients fit.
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
    logging: *bounded-log
    ulimits:
      # Each client needs one. Docker 29 gives a container 1,024, and mosquitto does not raise that limit.
      nofile: 65536

volumes:
  data:
  sizegate-state:
