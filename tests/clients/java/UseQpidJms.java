import org.apache.qpid.jms.JmsConnectionFactory;

/** Qpid JMS. */
public final class UseQpidJms extends Jms {
    private String form = "%s";

    /** Sets the form of the URL before {@code connect}, such as {@code failover:(%s)}. */
    public void option(String form) {
        this.form = form;
    }

    public void connect(String host, int port, String ca, boolean acknowledged) throws Exception {
        String url = "%s://%s:%d".formatted(ca == null ? "amqp" : "amqps", host, port);
        JmsConnectionFactory factory = new JmsConnectionFactory(form.formatted(url));
        if (ca != null) {
            factory.setSslContext(tls(ca));
        }
        open(factory, acknowledged);
    }
}
