package io.github.caddylock.internal.config;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.text.Normalizer;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.regex.Pattern;

/**
 * The identity of a client.
 *
 * @param text the ID for the hello, which can cancel the client's acquires
 * @param name the part that other clients see
 */
public record ClientId(String text, String name) {
  /** The number of characters for the name and the host together. */
  private static final int ROOM = 40;

  /** A shortened name keeps its end, where replicas differ, and where a hash stands. */
  private static final int KEPT_END = 6;

  private static final int RANDOM_BYTES = 16;

  private static final Pattern ALPHANUMERIC = Pattern.compile("[A-Za-z0-9]");

  /**
   * A part of a word, or an undecoded byte, that an ID cannot carry. U+FE0F belongs to an emoji.
   */
  private static final Pattern LOST_IN_ID =
      Pattern.compile("[\\p{L}\\p{N}\\p{M}\\p{Cs}\\x{FFFD}&&[^\\p{ASCII}\\x{FE0F}]]");

  /** Makes a random ID. */
  public static ClientId create(String name, String host) {
    String cleanName = clean(distinct(checkName(name)));
    String shortHost =
        shorten(clean(host.split("\\.", 2)[0]), Math.max(ROOM / 2, ROOM - cleanName.length()));
    String shortName = shorten(cleanName, ROOM - shortHost.length());
    return new ClientId(
        String.join(".", shortName, shortHost, uniqueText()),
        shortHost.isEmpty() ? shortName : shortName + "@" + shortHost);
  }

  /** Returns another random ID with the same name. */
  public ClientId renewed() {
    return new ClientId(text.substring(0, text.lastIndexOf('.') + 1) + uniqueText(), name);
  }

  /** Reports whether the name has a letter or a digit, in any script. */
  public static boolean isName(String name) {
    return ALPHANUMERIC.matcher(name).find() || LOST_IN_ID.matcher(name).find();
  }

  /** Returns the name if it is usable. */
  public static String checkName(String name) {
    if (!isName(name)) {
      throw new IllegalArgumentException(
          "the name is \"" + name + "\"; write one with a letter or digit");
    }
    return name;
  }

  /** Returns the name of the main class, source file or jar in the launcher's command. */
  public static String programName(String command) {
    String first = command.replaceFirst("^jdk\\.compiler/\\S+ ", "").split(" ", 2)[0];
    String file = first.replaceFirst(".*[/\\\\]", "");
    int dot = file.lastIndexOf('.');
    String name =
        file.matches(".*\\.(jar|war|java)") ? file.substring(0, dot) : file.substring(dot + 1);
    return isName(name) ? name : "java";
  }

  /**
   * Returns this machine's name, or "". It asks Linux first, because the JDK's way can wait for
   * DNS.
   */
  public static String hostName() {
    Path kernel = Path.of("/proc/sys/kernel/hostname");
    try {
      return Files.isReadable(kernel)
          ? String.join("", Files.readAllLines(kernel))
          : InetAddress.getLocalHost().getHostName();
    } catch (IOException unknown) {
      return "";
    }
  }

  private static String uniqueText() {
    byte[] random = new byte[RANDOM_BYTES];
    new SecureRandom().nextBytes(random);
    return uniqueText(random);
  }

  /** Mixes in the clocks and the pid, because copies of a process may draw equal random bytes. */
  static String uniqueText(byte[] random) {
    String moment = Instant.now() + " " + System.nanoTime() + " " + ProcessHandle.current().pid();
    MessageDigest hash = Sha256.newDigest();
    hash.update(random);
    byte[] mixed = Arrays.copyOf(hash.digest(moment.getBytes(UTF_8)), RANDOM_BYTES);
    return Base64.getUrlEncoder().withoutPadding().encodeToString(mixed);
  }

  /** Adds a hash to a name that would lose letters, as the clients of all languages do. */
  private static String distinct(String given) {
    String name = Normalizer.normalize(given, Normalizer.Form.NFC);
    if (!LOST_IN_ID.matcher(name).find()) {
      return name;
    }
    // The JDK would encode a lone surrogate as a question mark.
    String valid = name.replaceAll("\\p{Cs}", Character.toString(Text.REPLACEMENT));
    String hash = Sha256.hex(valid).substring(0, KEPT_END);
    return (ALPHANUMERIC.matcher(name).find() ? name : "client") + "-" + hash;
  }

  private static String clean(String text) {
    return text.replaceAll("[^A-Za-z0-9._]+", " ").strip().replace(' ', '-');
  }

  private static String shorten(String text, int room) {
    return text.length() <= room
        ? text
        : text.substring(0, room - KEPT_END - 1) + "_" + text.substring(text.length() - KEPT_END);
  }
}
