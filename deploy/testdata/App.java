import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Uses the examples of the Java SDK's README. Its arguments are a node's address and the file with its secret. */
public class App {
  public static void main(String[] args) throws Exception {
    Server server = new Server(args[0], Files.readString(Path.of(args[1])));
    Thread logger = new Thread(() -> server.logChanges("start"));
    logger.setDaemon(true);
    logger.start();

    Phone alice = new Phone(args[0], "phone-1", Runnable::run, refused -> server.tokenFor("alice", List.of("bob")));
    Phone bob = new Phone(args[0], "phone-2", Runnable::run, refused -> server.tokenFor("bob", List.of()));
    alice.showFriends(List.of("bob"));
    bob.doNotDisturb().get();
    List<String> all = List.of("alice", "bob", "carol");
    System.out.println("push to: " + server.whoNeedsAPush(all));

    System.in.read(); // the test has seen what the watch and the feed print
    alice.onStop().get();
    bob.onStop().get();
    System.out.println("in the pocket: " + server.whoNeedsAPush(all));
    alice.signOut().get();
    bob.signOut().get();
  }
}
