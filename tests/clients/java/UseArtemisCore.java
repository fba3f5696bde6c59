import jakarta.jms.JMSException;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

/** Artemis's own client, which speaks CORE. It has no TLS here. */
public final class UseArtemisCore extends Jms {
    public void connect(String host, int port, String ca, boolean acknowledged) throws JMSException {
        open(new ActiveMQConnectionFactory("tcp://%s:%d".formatted(host, port)), acknowledged);
    }
}
