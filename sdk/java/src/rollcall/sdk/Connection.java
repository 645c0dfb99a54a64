package rollcall.sdk;

import com.google.gson.JsonObject;
import java.util.LinkedHashMap;
import java.util.Map;

/** The rules of one connection: requests and their answers, acknowledgements, pings and being quiet. */
final class Connection {
  private static final long LEAST_PONG_WAIT_MS = 3_000;

  /** The wait for a pong while other frames arrive, or after a slow pong. */
  private static final long LONGEST_PONG_WAIT_MS = 12_000;

  /** A node answers within 5 s, except to a frame that it could not read. */
  private static final long ANSWER_WAIT_MS = 15_000;

  private static final int LAZY_BATCHES = 16;
  private static final int LAZY_BYTES = 4096;

  enum Phase {
    OPENING,
    GREETING,
    WELCOMED,
  }

  interface Answer {
    /** Takes a {@code done} or an {@code error} frame. The refusal is null for the former. */
    void on(JsonObject frame, RollcallException refusal);
  }

  private static final class Request {
    final Answer answer;
    final long deadline;

    Request(Answer answer, long deadline) {
      this.answer = answer;
      this.deadline = deadline;
    }
  }

  final Socket socket;

  /** Three quarters of the node's rate of frames, which leaves room for pings. */
  final Pace frames;

  final Pace watchFrames;
  final Pace roomFrames;

  Phase phase = Phase.OPENING;
  long phaseEnds; // before the welcome
  String token; // the one that the node uses
  String offeredToken; // the newest one, which may be under way or refused
  JsonObject goingAway; // the node's notice, or null
  RollcallException refusal; // the error that came in place of the welcome, or null

  private final Loop loop;
  private final Map<Long, Request> requests = new LinkedHashMap<>(); // by id, the oldest first
  private long lastId;

  private long seq;
  private int unacknowledged;
  private int unacknowledgedBytes;

  private long pingAfterMs;
  private long quietPingAfterMs;
  private long pongWaitMs = LEAST_PONG_WAIT_MS;
  private long heardAt;
  private long repliedAt; // only a pong proves that the node also receives
  private boolean awaitsPong;
  private long pingedAt;
  private boolean saidQuiet;
  private long restUntil; // while the node sends pongs by itself; otherwise 0

  Connection(Loop loop, Socket socket) {
    this.loop = loop;
    this.socket = socket;
    frames = new Pace(loop, 667, 20);
    watchFrames = new Pace(loop, 100, 5);
    roomFrames = new Pace(loop, 50, 128);
  }

  void welcomed(JsonObject welcome, Device device, long seq) {
    phase = Phase.WELCOMED;
    this.seq = seq;
    quietPingAfterMs = Math.max(1000, Json.number(welcome, "idlePingAfterMs"));
    pingAfterMs = device == Device.MOBILE ? quietPingAfterMs : Math.max(1000, Json.number(welcome, "pingAfterMs"));
    repliedAt = loop.now();
  }

  /** Returns the number of the last batch. */
  long seq() {
    return seq;
  }

  void request(JsonObject frame, Answer answer) {
    lastId++;
    frame.addProperty("id", lastId);
    requests.put(lastId, new Request(answer, loop.now() + ANSWER_WAIT_MS));
    loop.wake(); // the next turn sets the alarm for the deadline
    socket.send(frame);
  }

  /** Passes a frame to the request that it answers, and reports whether there is one. */
  boolean answered(JsonObject frame, RollcallException refusal) {
    Request request = requests.remove(Json.number(frame, "id"));
    if (request == null) {
      return false;
    }
    request.answer.on(frame, refusal);
    return true;
  }

  /** Fails the requests that will get no answer, since each holds up the later ones of its kind. */
  void expireRequests() {
    while (!requests.isEmpty()) {
      long oldest = requests.keySet().iterator().next();
      if (!loop.reached(requests.get(oldest).deadline)) {
        return;
      }
      requests.remove(oldest).answer.on(new JsonObject(), new RollcallException("no_answer", "the node has not answered a request"));
    }
  }

  void heard() {
    heardAt = loop.now();
  }

  /** Counts a batch, and reports whether it is new. */
  boolean batch(JsonObject batch, int size) {
    boolean isNew = Json.number(batch, "seq") > seq;
    seq = Math.max(seq, Json.number(batch, "seq"));
    unacknowledged++;
    unacknowledgedBytes += size;
    // Otherwise the next ping acknowledges.
    if (!isNew || restUntil != 0 || unacknowledged >= LAZY_BATCHES || unacknowledgedBytes >= LAZY_BYTES) {
      sendWithSeq(Json.frame("ack"));
    }
    return isNew;
  }

  void pong(JsonObject pong) {
    if (awaitsPong) {
      // A busy node or a slow network gets more time for the next pong.
      pongWaitMs = Math.max(LEAST_PONG_WAIT_MS, Math.min(4 * (loop.now() - pingedAt), LONGEST_PONG_WAIT_MS));
    }
    awaitsPong = false;
    repliedAt = loop.now();
    long restMs = saidQuiet ? Json.number(pong, "pingAfterMs") : 0;
    restUntil = restMs > 0 ? loop.now() + restMs : 0;
    if (restUntil != 0 && unacknowledged > 0) {
      sendWithSeq(Json.frame("ack")); // no ping will do it
    }
  }

  /** Pings if that is due, or if the node does not know whether somebody looks. */
  void keepAlive(boolean quiet) {
    boolean looksAgain = saidQuiet && !quiet;
    boolean goesQuiet = quiet && !saidQuiet;
    long pingAt = restUntil != 0 ? restUntil : repliedAt + (saidQuiet ? quietPingAfterMs : pingAfterMs);
    if (looksAgain || goesQuiet && frames.take() || !awaitsPong && loop.reached(pingAt)) {
      ping(quiet);
    }
  }

  boolean isSilent() {
    return awaitsPong && loop.reached(Math.min(Math.max(pingedAt, heardAt) + pongWaitMs, pingedAt + LONGEST_PONG_WAIT_MS));
  }

  private void ping(boolean quiet) {
    JsonObject ping = Json.frame("ping");
    if (quiet) {
      ping.addProperty("quiet", true);
    }
    sendWithSeq(ping);
    saidQuiet = quiet;
    restUntil = 0;
    if (!awaitsPong) {
      awaitsPong = true;
      pingedAt = loop.now();
    }
  }

  private void sendWithSeq(JsonObject frame) {
    frame.addProperty("seq", seq);
    socket.send(frame);
    unacknowledged = 0;
    unacknowledgedBytes = 0;
  }
}
