import jakarta.jms.BytesMessage;
import jakarta.jms.Connection;
import jakarta.jms.ConnectionFactory;
import jakarta.jms.DeliveryMode;
import jakarta.jms.JMSException;
import jakarta.jms.MessageProducer;
import jakarta.jms.Queue;
import jakarta.jms.Session;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;

/** What the JMS libraries share. A persistent {@code send} waits for its outcome. */
public abstract class Jms extends Driver {
    private Connection connection;
    private Session session;
    private int mode;
    private final Map<String, MessageProducer> producers = new HashMap<>();

    void open(ConnectionFactory factory, boolean acknowledged) throws JMSException {
        mode = acknowledged ? DeliveryMode.PERSISTENT : DeliveryMode.NON_PERSISTENT;
        connection = factory.createConnection();
        connection.setExceptionListener(this::report);
        connection.start();
        use(connection.createSession());
    }

    private void use(Session next) {
        session = next;
        producers.clear();
    }

    private BytesMessage message(byte[] body) throws JMSException {
        BytesMessage message = session.createBytesMessage();
        message.writeBytes(body);
        return message;
    }

    private void send(String address, BytesMessage message) throws JMSException {
        if (!producers.containsKey(address)) {
            producers.put(address, session.createProducer(session.createQueue(address)));
        }
        try {
            producers.get(address).send(message, mode, 4, 0);
        } catch (jakarta.jms.IllegalStateException closed) {
            isCut = true;
            throw closed;
        }
    }

    @Override
    Callable<?> publish(String address, byte[] body) throws JMSException {
        send(address, message(body));
        return () -> null;
    }

    /** Sends a small body with a property of this size. */
    public void sendProperty(String address, int size) throws JMSException {
        BytesMessage message = message(padded("<property>", 100));
        message.setStringProperty("trace", "x".repeat(size));
        send(address, message);
    }

    public void subscribe(String address, int prefetch) throws JMSException {
        Session own = connection.createSession();
        listen(own, own.createQueue(address));
    }

    /** Consumes a new temporary queue, and returns its address. */
    public String subscribeTemporary() throws JMSException {
        Session own = connection.createSession();
        Queue queue = own.createTemporaryQueue();
        listen(own, queue);
        return queue.getQueueName();
    }

    /** Consumes a queue, and never acknowledges. The consumer outlasts a further {@code connect}. */
    public void hold(String address) throws JMSException {
        Session own = connection.createSession(Session.CLIENT_ACKNOWLEDGE);
        listen(own, own.createQueue(address));
    }

    /** Asks a queue for a message with {@code receiveNoWait}, and returns the number that it got. */
    public int drain(String address) throws JMSException {
        try (var consumer = session.createConsumer(session.createQueue(address))) {
            return consumer.receiveNoWait() == null ? 0 : 1;
        }
    }

    private void listen(Session own, Queue queue) throws JMSException {
        own.createConsumer(queue).setMessageListener(message -> {
            try {
                bodies.add(message.getBody(byte[].class));
            } catch (JMSException error) {
                report(error);
            }
        });
    }

    public void begin() throws JMSException {
        use(connection.createSession(Session.SESSION_TRANSACTED));
    }

    public void commit() throws JMSException {
        session.commit();
    }

    public void sync() throws JMSException {
        session.createTemporaryQueue().delete();
    }

    public void close() throws JMSException {
        connection.close();
    }
}
