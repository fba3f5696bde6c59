import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageBuilder;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.connection.CorrelationData;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.amqp.rabbit.retry.RepublishMessageRecoverer;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.messaging.handler.annotation.SendTo;

/** Spring Boot with RabbitTemplate and {@code @RabbitListener}. */
public final class UseSpring extends Driver {
    private ConfigurableApplicationContext context;
    private RabbitTemplate template;
    private boolean isAcknowledged;
    private final List<String> properties = new ArrayList<>(List.of("spring.main.banner-mode=off"));

    @EnableAutoConfiguration
    static class Application {}

    /** Answers each job with a result that has the job's label. Only the result of the first job has the given size. */
    public record Worker(Driver driver, int size) {
        @RabbitListener(queues = "${inbox}")
        @SendTo("/${outbox}")
        public byte[] work(byte[] job) {
            driver.bodies.add(job);
            return new String(job).startsWith("<job>") ? padded("<large>", size) : job;
        }
    }

    /** Sets a property before {@code connect}. */
    public void option(String property) {
        properties.add(property);
    }

    public void connect(String host, int port, String ca, boolean acknowledged) {
        isAcknowledged = acknowledged;
        properties.addAll(List.of("spring.rabbitmq.host=" + host, "spring.rabbitmq.port=" + port));
        if (acknowledged) {
            properties.add("spring.rabbitmq.publisher-confirm-type=correlated");
        }
        if (ca != null) {
            properties.addAll(List.of("spring.ssl.bundle.pem.ca.truststore.certificate=file:" + ca, "spring.rabbitmq.ssl.bundle=ca"));
        }
        context = new SpringApplicationBuilder(Application.class).properties(properties.toArray(String[]::new)).run();
        template = context.getBean(RabbitTemplate.class);
        template.execute(channel -> channel.exchangeDeclarePassive("amq.direct"));
    }

    @Override
    Callable<?> publish(String address, byte[] body) {
        CorrelationData correlation = new CorrelationData();
        template.send("", address, new Message(body), isAcknowledged ? correlation : null);
        return () -> {
            if (isAcknowledged && !correlation.getFuture().get().ack()) {
                throw new IllegalStateException("nack: " + correlation.getFuture().get().reason());
            }
            return null;
        };
    }

    public void declare(String address) {
        template.execute(channel -> channel.queueDeclare(address, true, false, false, null));
    }

    /** The sizes of the messages in a queue, which is then empty. */
    public List<Integer> drain(String address) {
        List<Integer> sizes = new ArrayList<>();
        for (Message message = template.receive(address); message != null; message = template.receive(address)) {
            sizes.add(message.getBody().length);
        }
        return sizes;
    }

    /** Sends a message with a header of this size. The returns callback sends what comes back again. */
    public void sendAndResend(String address, int size, int headerSize) throws InterruptedException {
        RabbitTemplate resending = new RabbitTemplate(template.getConnectionFactory());
        resending.setMandatory(true);
        resending.setReturnsCallback(returned -> {
            resending.send(returned.getExchange(), returned.getRoutingKey(), returned.getMessage());
            bodies.add(returned.getReplyText().getBytes());
        });
        resending.send("", address, MessageBuilder.withBody(new byte[size]).setHeader("trace", "x".repeat(headerSize)).build());
        if (receive(1, 10).isEmpty()) {
            throw new IllegalStateException("the returns callback was not called");
        }
    }

    /** Sends a failed job to another queue, with an error of this size in its headers. */
    public void recover(String address, int size, int errorSize) {
        new RepublishMessageRecoverer(template, "", address)
            .recover(new Message(new byte[size]), new IllegalStateException("x".repeat(errorSize)));
    }

    public void work(String inbox, String outbox, int size) {
        System.setProperty("inbox", inbox);
        System.setProperty("outbox", outbox);
        ((GenericApplicationContext) context).registerBean("worker", Worker.class, () -> new Worker(this, size));
        context.getBean("worker");
        context.getBean(RabbitListenerEndpointRegistry.class).start();
    }

    public void sync() {
        template.execute(channel -> channel.exchangeDeclarePassive("amq.direct"));
    }

    public void close() {
        context.close();
    }
}
