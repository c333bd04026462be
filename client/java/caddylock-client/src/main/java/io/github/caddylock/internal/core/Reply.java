package io.github.caddylock.internal.core;

import io.github.caddylock.Holder;
import io.github.caddylock.KeyStatus;
import java.net.ProtocolException;
import java.time.Duration;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A parsed line from a server. Fields that its kind lacks are zero or empty. */
final class Reply {
  private static final Pattern DOUBT = Pattern.compile("\\S*\\+doubt=(\\d{1,10}(?:\\.\\d+)?)[+ ]");
  private static final Pattern RANK = Pattern.compile("\\S*\\+rank=(\\d{1,9})[+ ]");

  final char kind;
  final long tag;

  /** The letter of the request that this answers, or 0 for a notice or a fatal error. */
  char op;

  String key = "";
  String code = "";
  String address = "";
  long token;
  long generation;
  boolean active;
  KeyStatus status;
  Holder holder;
  String note = "";

  /** The description in the answer to Q+why. */
  String cause = "";

  /** The tokens in the grant of a pool, by the indexes of their members. */
  SortedMap<Long, Long> tokens;

  /** The server decided the reply after this instant. The connection sets it. */
  long notBefore;

  /** Whether it refuses credentials that have been renewed since. The connection sets it. */
  boolean outdated;

  /** Whether the client lacks the token of the enclosing run. The connection sets it. */
  boolean tokenWithheld;

  private final String line;
  private int position;

  private Reply(String line) {
    this.line = line;
    String head = withoutFacts(word());
    require(head.length() == 1 || head.charAt(1) == '#');
    kind = head.charAt(0);
    tag = head.length() == 1 ? 0 : Long.parseUnsignedLong(head.substring(2));
    op = "TOG".indexOf(kind) >= 0 ? 'A' : kind == 'W' ? 'K' : kind;
    readFields();
    if (position < line.length()) {
      key = line.substring(position);
    }
    require(!key.isEmpty() || kind == 'G' || "ARKCQ".indexOf(op) < 0);
  }

  static Reply parse(String line) throws ProtocolException {
    try {
      return new Reply(line);
    } catch (IllegalArgumentException malformed) {
      throw new ProtocolException("malformed reply: \"" + Wire.printable(line) + "\"");
    }
  }

  /** Reports whether the request was not executed, but may be elsewhere or later. */
  boolean isRetryable() {
    return kind == 'M' || code.equals("not-ready") || outdated;
  }

  /** Returns how much longer the server grants nothing because it may have lost locks, or 0. */
  long doubt() {
    Matcher doubt = DOUBT.matcher(line);
    return doubt.lookingAt() ? (long) (Double.parseDouble(doubt.group(1)) * Timer.SECOND) : 0;
  }

  /** Returns the answer to a request for a rank, or null if the server has left it out. */
  Rank rank() {
    Matcher rank = RANK.matcher(line);
    if (!rank.lookingAt()) {
      return null;
    }
    return new Rank(Integer.parseInt(rank.group(1)), holder == null ? 0 : holder.holders());
  }

  /** Returns the code of a refusal, and what its facts add. */
  String reason() {
    long doubt = doubt();
    if (doubt == 0) {
      return code;
    }
    return "the server may have lost locks, and grants nothing for another "
        + (long) Math.ceil((double) doubt / Timer.SECOND)
        + "s, until they have expired; 'caddylock recover' on it ends the wait (not-ready)";
  }

  boolean isError() {
    return kind == 'E';
  }

  boolean isNotHeld() {
    return code.equals("not-held") || isTaken();
  }

  boolean isClientInUse() {
    return code.equals("client-in-use");
  }

  boolean isTaken() {
    return code.equals("taken");
  }

  boolean isBadLease() {
    return code.equals("bad-lease");
  }

  private static String withoutFacts(String head) {
    int facts = head.indexOf('+');
    return facts > 0 ? head.substring(0, facts) : head;
  }

  private void readFields() {
    switch (kind) {
      case 'A', 'R', 'K', 'C', 'X' -> token = number();
      case 'Q' -> status = new KeyStatus(number(), Wire.parseTime(word()), (int) number());
      case 'G' -> readTokens();
      case 'W' -> readHolder();
      case 'B' -> readCause();
      case 'H' -> readHello();
      case 'M' -> readMoved();
      case 'E' -> readError();
      default -> require("TOFP".indexOf(kind) >= 0);
    }
  }

  private void readTokens() {
    tokens = new TreeMap<>();
    while (position < line.length()) {
      String[] pair = word().split(":");
      require(pair.length == 2);
      tokens.put(number(pair[0]), number(pair[1]));
    }
  }

  private void readHolder() {
    note = Notes.fromFacts(line.substring(0, position - 1));
    token = number();
    int holders = (int) number();
    Duration age = Wire.parseTime(word());
    String name = Wire.printable(word());
    holder = holders == 0 ? null : new Holder(name.equals("-") ? "" : name, token, holders, age);
  }

  private void readCause() {
    number(); // the place
    number(); // the number of waiters
    number(); // whether an operator has removed one
    require(position < line.length());
    cause = line.substring(position);
    position = line.length();
  }

  private void readHello() {
    require(word().equals("lock/1"));
    String role = word();
    active = role.equals("active");
    require(active || role.equals("standby"));
    address = word();
    generation = number();
  }

  private void readMoved() {
    address = word();
    if (line.indexOf(' ', position) < 0) {
      op = 0;
      generation = number();
    } else {
      readOp(word());
    }
  }

  private void readError() {
    String first = word();
    if (first.equals("malformed")) {
      op = 0;
    } else {
      code = Wire.printable(word());
      readOp(first);
    }
  }

  private void readOp(String letter) {
    require(letter.length() == 1);
    op = letter.charAt(0);
    if (op == 'C') {
      number();
    }
  }

  private long number() {
    return number(word());
  }

  private static long number(String digits) {
    require(!digits.isEmpty() && digits.charAt(0) >= '0');
    return Long.parseLong(digits);
  }

  private String word() {
    int space = line.indexOf(' ', position);
    int end = space < 0 ? line.length() : space;
    require(end > position);
    String word = line.substring(position, end);
    position = end + 1;
    return word;
  }

  private static void require(boolean valid) {
    if (!valid) {
      throw new IllegalArgumentException();
    }
  }
}
