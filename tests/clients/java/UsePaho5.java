import java.util.concurrent.Callable;
import org.eclipse.paho.mqttv5.client.IMqttToken;
import org.eclipse.paho.mqttv5.client.MqttAsyncClient;
import org.eclipse.paho.mqttv5.client.MqttCallback;
import org.eclipse.paho.mqttv5.client.MqttConnectionOptions;
import org.eclipse.paho.mqttv5.client.MqttDisconnectResponse;
import org.eclipse.paho.mqttv5.client.persist.MemoryPersistence;
import org.eclipse.paho.mqttv5.common.MqttException;
import org.eclipse.paho.mqttv5.common.MqttMessage;
import org.eclipse.paho.mqttv5.common.packet.MqttProperties;

/** Paho Java with MQTT 5.0. It reports a refusal at QoS 1 only in the token, so this application looks there. */
public final class UsePaho5 extends Driver implements MqttCallback {
    private final MqttConnectionOptions options = new MqttConnectionOptions();
    private MqttAsyncClient client;
    private int qos;

    /** Makes the client keep its session and reconnect by itself. */
    public void keepSession() {
        options.setCleanStart(false);
        options.setSessionExpiryInterval(60L);
        options.setAutomaticReconnect(true);
    }

    /** Sends further messages at QoS 2. */
    public void sendExactlyOnce() {
        qos = 2;
    }

    public void connect(String host, int port, String ca, boolean acknowledged) throws Exception {
        qos = acknowledged ? 1 : 0;
        if (ca != null) {
            options.setSocketFactory(tls(ca).getSocketFactory());
        }
        String url = "%s://%s:%d".formatted(ca == null ? "tcp" : "ssl", host, port);
        client = new MqttAsyncClient(url, "java-" + ProcessHandle.current().pid(), new MemoryPersistence());
        client.setCallback(this);
        client.connect(options).waitForCompletion();
    }

    @Override
    Callable<?> publish(String address, byte[] body) throws MqttException {
        IMqttToken token = client.publish(address, body, qos, false);
        return () -> {
            token.waitForCompletion();
            int[] codes = token.getReasonCodes();
            if (codes != null && codes.length > 0 && codes[0] >= 0x80) {
                throw new IllegalStateException(codes[0] + " " + token.getResponseProperties().getReasonString());
            }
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
    public void disconnected(MqttDisconnectResponse response) {
        cut(new IllegalStateException(response.toString()));
    }

    @Override
    public void mqttErrorOccurred(MqttException error) {
        report(error);
    }

    @Override
    public void messageArrived(String topic, MqttMessage message) {
        bodies.add(message.getPayload());
    }

    @Override
    public void deliveryComplete(IMqttToken token) {}

    @Override
    public void connectComplete(boolean isReconnect, String url) {}

    @Override
    public void authPacketArrived(int code, MqttProperties properties) {}
}
