package io.github.caddylock.internal.config;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the addresses of servers into {@code host:port} or {@code unix/path}. */
public final class Addresses {
  /** The address that applies if none is set. */
  public static final String DEFAULT = "127.0.0.1:7301";

  private static final String UNIX = "unix/";
  private static final String ADVICE = "write host:port, such as lock1:7301";
  private static final String OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
  private static final Pattern HOST_PORT =
      Pattern.compile("(\\[[^\\]]*]|[^:\\[\\]]*)(?::([^:]*))?");

  private Addresses() {}

  /**
   * Parses lists that commas, semicolons or white space separate. It returns at least one address.
   */
  public static List<String> parse(Collection<String> lists) {
    if (lists.isEmpty()) {
      throw new IllegalArgumentException("the address is missing; " + ADVICE);
    }
    List<String> addresses = new ArrayList<>();
    for (String list : lists) {
      Objects.requireNonNull(list, "an address is null; " + ADVICE);
      Text.checkNoSecret("an address", list);
      for (String part : split(Text.unquote(list))) {
        if (Text.trim(part).isEmpty()) {
          throw new IllegalArgumentException(
              "an address is empty; " + ADVICE + ", with commas only between addresses");
        }
        for (String line : Text.trim(part).split("\\s*\\n\\s*")) {
          for (String word :
              isPath(line) ? new String[] {line} : Text.normalize(line).split("\\s+")) {
            addresses.add(parseOne(Text.unquote(word)));
          }
        }
      }
    }
    return addresses;
  }

  /** Drops duplicates with a warning, because they add no redundancy and may be typos. */
  public static List<String> distinct(List<String> addresses, Consumer<String> warn) {
    Map<String, String> seen = new LinkedHashMap<>();
    for (String address : addresses) {
      if (seen.putIfAbsent(isUnix(address) ? address : address.toLowerCase(Locale.ROOT), address)
          != null) {
        warn.accept("ignoring the duplicate lock server address " + address);
      }
    }
    return List.copyOf(seen.values());
  }

  /** Reports whether an address from a server has one of the two forms. */
  public static boolean isDialable(String address) {
    return address.matches("unix/\\P{C}+|\\p{Graph}+:\\d{1,5}");
  }

  /** Reports whether an address is a Unix socket. */
  public static boolean isUnix(String address) {
    return address.startsWith(UNIX);
  }

  /** Returns the path of a Unix socket. */
  public static String path(String address) {
    return address.substring(UNIX.length());
  }

  /** Returns the host of a TCP address, without brackets. */
  public static String host(String address) {
    return address.substring(0, address.lastIndexOf(':')).replaceAll("[\\[\\]]", "");
  }

  /** Returns the port of a TCP address. */
  public static int port(String address) {
    return Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
  }

  private static String[] split(String list) {
    if (isPath(list)) {
      // A comma belongs to the path, unless a port or another path follows it.
      return list.matches("(?s)unix/[^,]*,(?!.*(:|unix/)).*")
          ? new String[] {list}
          : list.split(",", -1);
    }
    String plain = Text.normalize(list);
    // Check before splitting, because a password may contain a separator.
    rejectPassword(plain.replaceAll("unix[/:][^,]*", ""));
    return plain.split("[,;]", -1);
  }

  private static void rejectPassword(String text) {
    if (text.contains("@")) {
      throw new IllegalArgumentException(
          "an address has a name or password before an @, which lock servers do not support; "
              + ADVICE);
    }
  }

  private static boolean isPath(String text) {
    return isUnix(text) || text.startsWith("unix:/") || text.startsWith("/");
  }

  private static String parseOne(String text) {
    if (isPath(text)) {
      String path = text.replaceFirst("^unix/", "").replaceFirst("^unix:/*", "/");
      require(!path.matches("/*"), text, "there is no path; write unix//run/lock.sock");
      return UNIX + path;
    }
    rejectPassword(text);
    String[] url = text.replaceAll("^[\"']+|[\"']+$", "").split("://", 2);
    if (url.length == 1) {
      return hostPort(url[0].replaceFirst("^tcp/", ""));
    }
    String scheme = url[0].toLowerCase(Locale.ROOT);
    String rest = url[1].replaceFirst("/$", "");
    require(
        !scheme.matches("https|tls|ssl"),
        text,
        "an address does not turn TLS on; write " + rest + ", and set the TLS option");
    require(
        scheme.matches("tcp|http"),
        text,
        "lock servers do not speak " + scheme + "; write " + rest);
    require(scheme.equals("tcp") || isDialable(rest), text, "there is no port; " + ADVICE);
    return hostPort(rest);
  }

  private static String hostPort(String text) {
    Matcher parts = HOST_PORT.matcher(text);
    require(
        parts.matches(), text, "write host:port, with an IPv6 address in brackets, as [::1]:7301");
    String host = parts.group(1);
    String port = parts.group(2) == null ? Integer.toString(port(DEFAULT)) : parts.group(2);
    require(!host.isEmpty() && !text.matches("\\d{1,5}"), text, "there is no host; " + ADVICE);
    require(isHost(host), text, "the host is neither a name nor an IP address; " + ADVICE);
    int number = port.matches("\\d{1,9}") ? Integer.parseInt(port) : 0;
    require(
        number >= 1 && number <= 65535,
        text,
        "the port is not a number from 1 to 65535; " + ADVICE);
    return host + ":" + number;
  }

  private static boolean isHost(String host) {
    if (host.matches("\\[[\\p{XDigit}]*:[\\p{XDigit}:.]+(%[\\w.-]+)?]")) {
      try {
        InetAddress.getByName(host.replaceFirst("%.*", "]")); // A literal causes no lookup.
        return true;
      } catch (UnknownHostException invalid) {
        return false;
      }
    }
    return host.matches(
        host.matches("\\d+\\.[\\d.]*")
            ? OCTET + "(\\." + OCTET + "){3}"
            : "\\w([\\w.-]{0,251}[\\w.])?");
  }

  private static void require(boolean valid, String address, String advice) {
    if (!valid) {
      throw new IllegalArgumentException("address \"" + address + "\": " + advice);
    }
  }
}
