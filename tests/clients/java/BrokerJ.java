import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.qpid.server.SystemLauncher;

/** Runs Qpid Broker-J in memory: {@code BrokerJ FOLDER PORT}. It creates each queue at its first use. */
public final class BrokerJ {
    private BrokerJ() {}

    public static void main(String[] arguments) throws Exception {
        Path file = Files.writeString(Path.of(arguments[0], "broker.json"), """
            {"name": "test", "modelVersion": "9.0",
             "authenticationproviders": [{"name": "all", "type": "Anonymous"}],
             "ports": [{"name": "amqp", "port": %s, "bindingAddress": "127.0.0.1", "authenticationProvider": "all",
                        "virtualhostaliases": [{"name": "host", "type": "hostnameAlias"}]}],
             "virtualhostnodes": [{"name": "default", "type": "Memory", "defaultVirtualHostNode": true,
                                   "virtualHostInitialConfiguration": "%s"}]}
            """.formatted(arguments[1], HOST.replace('\'', '"').replace("\"", "\\\"")));
        System.setProperty("QPID_WORK", arguments[0]);
        // JMS sends durable messages, which a store in memory would refuse.
        System.setProperty("qpid.tests.mms.messagestore.persistence", "true");
        new SystemLauncher().startup(Map.of("type", "Memory", "initialConfigurationLocation", file.toUri().toString(), "startupLoggedToSystemOut", false));
        // The port opens before the virtual host does.
        Files.createFile(Path.of(arguments[0], "ready"));
        Thread.currentThread().join();
    }

    private static final String HOST = "{'type': 'Memory', 'nodeAutoCreationPolicies': [{'pattern': '.*',"
        + " 'createdOnPublish': true, 'createdOnConsume': true, 'nodeType': 'Queue', 'attributes': {}}]}";
}
