package io.github.caddylock.testserver;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** A real lock server in a child process. It exits with this JVM at the latest. */
public final class TestServer implements AutoCloseable {
  private final Process process;
  private final String address;

  private TestServer(Process process, String address) {
    this.process = process;
    this.address = address;
  }

  /** Starts the program of test/lockserver with the flags, and waits until it is ready. */
  public static TestServer start(String... flags) throws IOException {
    String program = System.getenv("CADDYLOCK_TEST_SERVER");
    if (program == null) {
      throw new IOException(
          "CADDYLOCK_TEST_SERVER is not set; run check.sh test, or pass -Dmaven.test.skip");
    }
    List<String> command = new ArrayList<>(List.of(program));
    command.addAll(List.of(flags));
    Process process =
        new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    String address = process.inputReader().readLine();
    if (address == null) {
      throw new IOException(command + " exited without printing its address");
    }
    return new TestServer(process, address);
  }

  /** Returns the address for a client. */
  public String address() {
    return address;
  }

  /** Kills the server and waits until it has exited. */
  @Override
  public void close() {
    process.destroyForcibly().onExit().join();
  }
}
