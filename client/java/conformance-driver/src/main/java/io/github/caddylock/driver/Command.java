package io.github.caddylock.driver;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.caddylock.LockClient;
import io.github.caddylock.LockClientBuilder;
import io.github.caddylock.LockOptions;
import java.net.URLDecoder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** One line of the driver's input. */
record Command(String id, String verb, Map<String, String> fields) {
  static Command parse(String line) {
    String[] words = line.split(" ");
    Map<String, String> fields = new HashMap<>();
    for (int i = 2; i < words.length; i++) {
      String[] pair = words[i].split("=", 2);
      fields.put(pair[0], URLDecoder.decode(pair[1], UTF_8));
    }
    return new Command(words[0], words[1], fields);
  }

  boolean has(String name) {
    return fields.containsKey(name);
  }

  String text(String name) {
    return fields.get(name);
  }

  long number(String name) {
    return Long.parseLong(text(name));
  }

  int take() {
    return Integer.parseInt(text("take"));
  }

  Duration time(String name) {
    return Duration.ofMillis(number(name));
  }

  List<String> list(String name) {
    return text(name).isEmpty() ? List.of() : List.of(text(name).split(",", -1));
  }

  LockOptions options() {
    LockOptions options = LockOptions.defaults();
    for (String name : fields.keySet()) {
      options =
          switch (name) {
            case "lease" -> options.withLease(time(name));
            case "margin" -> options.withMargin(time(name));
            case "wait" -> options.withWait(time(name));
            case "renew" -> text(name).equals("false") ? options.withoutRenewal() : options;
            case "shared" -> text(name).equals("true") ? options.shared() : options;
            case "limit" -> options.withLimit(Integer.parseInt(text(name)));
            case "at-least" -> options.withAtLeast(time(name));
            case "at-most" -> options.withAtMost(time(name));
            case "note" -> options.withNote(text(name));
            case "monitor" -> options.withMonitor(time(name));
            default -> options;
          };
    }
    return options;
  }

  /** Passes the fields of a campaign or a spread to its builder. */
  void configure(
      Consumer<Duration> lease,
      Consumer<Duration> margin,
      Consumer<Duration> interval,
      Consumer<String> note) {
    for (String name : fields.keySet()) {
      switch (name) {
        case "lease" -> lease.accept(time(name));
        case "margin" -> margin.accept(time(name));
        case "interval" -> interval.accept(time(name));
        case "note" -> note.accept(text(name));
        default -> {}
      }
    }
  }

  /** Prints an extra line before the answer. */
  void print(String line) {
    System.out.println(id + " " + line);
  }

  void report(Exception error) {
    print("reported" + Answers.field("message", error));
  }

  LockClientBuilder builder() {
    LockClientBuilder builder = LockClient.builder();
    for (String name : fields.keySet()) {
      switch (name) {
        case "addr" -> builder.addresses(list(name));
        case "name" -> builder.name(text(name));
        case "access-token" -> builder.accessToken(text(name));
        case "access-token-file" -> builder.accessTokenFile(Path.of(text(name)));
        case "tls" -> builder.tls(Boolean.parseBoolean(text(name)));
        case "tls-ca" -> builder.tlsCa(Path.of(text(name)));
        case "tls-cert", "tls-key" ->
            builder.tlsCertificate(Path.of(text("tls-cert")), Path.of(text("tls-key")));
        case "tls-server-name" -> builder.tlsServerName(text(name));
        case "ping-interval" -> builder.pingInterval(time(name));
        case "ping-timeout" -> builder.pingTimeout(time(name));
        case "dial-timeout" -> builder.dialTimeout(time(name));
        case "unavailable-after" -> builder.unavailableAfter(time(name));
        default -> throw new UnsupportedOperationException("unknown field " + name);
      }
    }
    return builder;
  }
}
