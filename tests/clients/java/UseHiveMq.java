import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.lifecycle.MqttDisconnectSource;
import com.hivemq.client.mqtt.mqtt5.Mqtt5AsyncClient;
import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;
import java.util.concurrent.Callable;

/** HiveMQ's client with MQTT 5.0. */
public final class UseHiveMq extends Driver {
    private Mqtt5AsyncClient client;
    private MqttQos qos;

    public void connect(String host, int port, String ca, boolean acknowledged) throws Exception {
        qos = acknowledged ? MqttQos.AT_LEAST_ONCE : MqttQos.AT_MOST_ONCE;
        var builder = Mqtt5Client.builder().serverHost(host).serverPort(port).addDisconnectedListener(end -> {
            if (end.getSource() != MqttDisconnectSource.USER) {
                cut(end.getCause());
            }
        });
        if (ca != null) {
            builder = builder.sslConfig().trustManagerFactory(trusting(ca)).applySslConfig();
        }
        client = builder.buildAsync();
        client.connect().get();
    }

    @Override
    Callable<?> publish(String address, byte[] body) {
        var result = client.publishWith().topic(address).qos(qos).payload(body).send();
        return () -> {
            if (result.get().getError().isPresent()) {
                throw new IllegalStateException(result.get().getError().get());
            }
            return null;
        };
    }

    public void subscribe(String address, int prefetch) throws Exception {
        client.subscribeWith().topicFilter(address).qos(qos).callback(it -> bodies.add(it.getPayloadAsBytes())).send().get();
    }

    public void sync() throws Exception {
        client.unsubscribeWith().topicFilter("sync").send().get();
    }

    public void close() throws Exception {
        client.disconnect().get();
    }
}
