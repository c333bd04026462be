package io.github.caddylock.internal.config;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.Base64;

/**
 * The identity of a client.
 *
 * @param text the ID for the hello, which can cancel the client's acquires
 * @param name the part that other clients see
 */
public record ClientId(String text, String name) {
  /** The number of characters for the name and the host together. */
  private static final int ROOM = 40;

  /** A shortened name keeps its end, where replicas differ. */
  private static final int KEPT_END = 6;

  /** Makes a random ID. */
  public static ClientId create(String name, String host) {
    String cleanName = clean(checkName(name));
    String shortHost =
        shorten(clean(host.split("\\.", 2)[0]), Math.max(ROOM / 2, ROOM - cleanName.length()));
    String shortName = shorten(cleanName, ROOM - shortHost.length());
    byte[] random = new byte[16];
    new SecureRandom().nextBytes(random);
    String suffix = Base64.getUrlEncoder().withoutPadding().encodeToString(random);
    return new ClientId(
        String.join(".", shortName, shortHost, suffix),
        shortHost.isEmpty() ? shortName : shortName + "@" + shortHost);
  }

  /** Reports whether anything of the name would be left in an ID. */
  public static boolean isName(String name) {
    return name.matches("(?s).*[A-Za-z0-9].*");
  }

  /** Returns the name if it is usable. */
  public static String checkName(String name) {
    if (!isName(name)) {
      throw new IllegalArgumentException(
          "the name is \"" + name + "\"; write one with an ASCII letter or digit");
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

  private static String clean(String text) {
    return text.replaceAll("[^A-Za-z0-9._]+", " ").strip().replace(' ', '-');
  }

  private static String shorten(String text, int room) {
    return text.length() <= room
        ? text
        : text.substring(0, room - KEPT_END - 1) + "_" + text.substring(text.length() - KEPT_END);
  }
}
