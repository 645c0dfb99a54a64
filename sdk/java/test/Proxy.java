import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** An address of the node whose connections a test can cut. */
final class Proxy implements Closeable {
  final AtomicInteger connections = new AtomicInteger();

  /** All that the node has sent. */
  final StringBuffer fromNode = new StringBuffer();

  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private boolean down;

  Proxy() throws IOException {
    new Thread(this::accept).start();
  }

  String url() {
    return "http://127.0.0.1:" + listener.getLocalPort();
  }

  /** Ends all connections, and each new one until {@link #up}. */
  synchronized void down() throws IOException {
    down = true;
    for (Socket socket : sockets) {
      socket.close();
    }
  }

  synchronized void up() {
    down = false;
  }

  @Override
  public void close() throws IOException {
    listener.close();
    down();
  }

  private void accept() {
    try {
      while (true) {
        serve(listener.accept());
      }
    } catch (IOException e) {
      // The test has ended.
    }
  }

  private synchronized void serve(Socket client) throws IOException {
    connections.incrementAndGet();
    if (down) {
      client.close();
      return;
    }
    URI address = URI.create(Stage.NODE);
    Socket node = new Socket(address.getHost(), address.getPort());
    sockets.addAll(List.of(client, node));
    new Thread(() -> copy(client, node, new StringBuffer())).start();
    new Thread(() -> copy(node, client, fromNode)).start();
  }

  private static void copy(Socket from, Socket to, StringBuffer record) {
    byte[] buffer = new byte[8192];
    try (from; to) {
      for (int n = from.getInputStream().read(buffer); n >= 0; n = from.getInputStream().read(buffer)) {
        record.append(new String(buffer, 0, n, StandardCharsets.ISO_8859_1));
        to.getOutputStream().write(buffer, 0, n);
      }
    } catch (IOException e) {
      // The other direction, or the test, has ended the connection.
    }
  }
}
