import java.util.concurrent.Callable;
import org.eclipse.paho.client.mqttv3.IMqttDeliveryToken;
import org.eclipse.paho.client.mqttv3.MqttAsyncClient;
import org.eclipse.paho.client.mqttv3.MqttCallback;
import org.eclipse.paho.client.mqttv3.MqttConnectOptions;
import org.eclipse.paho.client.mqttv3.MqttException;
import org.eclipse.paho.client.mqttv3.MqttMessage;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** Paho Java with MQTT 3.1.1. */
public final class UsePaho3 extends Driver implements MqttCallback {
    private final MqttConnectOptions options = new MqttConnectOptions();
    private MqttAsyncClient client;
    private int qos;

    public void keepAlive(int seconds) {
        options.setKeepAliveInterval(seconds);
    }

    public void connect(String host, int port, String ca, boolean acknowledged) throws Exception {
        qos = acknowledged ? 1 : 0;
        if (ca != null) {
            options.setSocketFactory(tls(ca).getSocketFactory());
        }
        String url = "%s://%s:%d".formatted(ca == null ? "tcp" : "ssl", host, port);
        // sizegate also recognizes this library by a pause before its CONNECT, but a busy machine often skips that.
        client = new MqttAsyncClient(url, MqttAsyncClient.generateClientId(), new MemoryPersistence());
        client.setCallback(this);
        client.connect(options).waitForCompletion();
    }

    @Override
    Callable<?> publish(String address, byte[] body) throws MqttException {
        IMqttDeliveryToken token = client.publish(address, body, qos, false);
        return () -> {
            token.waitForCompletion();
            return null;
        };
    }

    public void subscribe(String address, int prefetch) throws MqttException {
        client.subscribe(address, qos).waitForCompletion();
    }

    public void sync() throws MqttException {
        client.unsubscribe("sync").waitForCompletion();
    }

    public void close() throws MqttException {
        client.disconnect().waitForCompletion();
    }

    @Override
    public void connectionLost(Throwable cause) {
        cut(cause);
    }

    @Override
    public void messageArrived(String topic, MqttMessage message) {
        bodies.add(message.getPayload());
    }

    @Override
    public void deliveryComplete(IMqttDeliveryToken token) {}
}
