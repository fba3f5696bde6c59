import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.activemq.artemis.core.server.embedded.EmbeddedActiveMQ;

/**
 * Runs Artemis: {@code Artemis FOLDER XML ACCEPTOR...}. The XML is added to the configuration, or to the address
 * settings if it is one of these. As in a broker from {@code artemis create}, every address dead-letters to {@code DLQ}, even that queue itself.
 */
public final class Artemis {
    private Artemis() {}

    public static void main(String[] arguments) throws Exception {
        StringBuilder acceptors = new StringBuilder();
        for (int at = 2; at < arguments.length; at++) {
            acceptors.append("<acceptor name='a%d'>%s</acceptor>".formatted(at, arguments[at]));
        }
        boolean isSetting = arguments[1].startsWith("<address-setting ");
        Path file = Files.writeString(Path.of(arguments[0], "broker.xml"), """
            <configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
              <security-enabled>false</security-enabled>
              <journal-type>NIO</journal-type>
              <journal-datasync>false</journal-datasync>
              <max-disk-usage>-1</max-disk-usage>
              <acceptors>%s</acceptors>
              <address-settings><address-setting match="#">
                <dead-letter-address>DLQ</dead-letter-address>
                <default-address-routing-type>ANYCAST</default-address-routing-type>
                <default-queue-routing-type>ANYCAST</default-queue-routing-type>
              </address-setting>%s</address-settings>
              <addresses>
                <address name="DLQ"><anycast><queue name="DLQ"/></anycast></address>
                <address name="parked"><anycast><queue name="parked"/></anycast></address>
              </addresses>
              %s
            </core></configuration>
            """.formatted(acceptors, isSetting ? arguments[1] : "", isSetting ? "" : arguments[1]));
        System.setProperty("artemis.instance", arguments[0]);
        new EmbeddedActiveMQ().setConfigResourcePath(file.toUri().toString()).start();
        Thread.currentThread().join();
    }
}
