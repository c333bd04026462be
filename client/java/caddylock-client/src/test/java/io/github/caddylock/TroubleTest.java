package io.github.caddylock;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.caddylock.testserver.TestServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@link TroubledProgram}, which lacks memory or threads and lives on. */
class TroubleTest {
  private static final long PATIENCE_SECONDS = 60;

  @TempDir private static Path patchedClasses;
  @TempDir private Path folder;
  private TestServer server;
  private Process child;

  /** The code that the child's {@link Thread#start} runs first. Root would ignore a real limit. */
  static final class ThreadLimit {
    @Advice.OnMethodEnter
    static void refuse(@Advice.This Thread thread) {
      boolean booted = System.getProperties() != null;
      String refused = booted ? System.getProperty(TroubledProgram.REFUSED) : null;
      if (refused != null && thread.getName().startsWith(refused)) {
        if (Boolean.getBoolean(TroubledProgram.FATAL)) {
          throw new UnknownError();
        }
        throw new OutOfMemoryError("unable to create native thread");
      }
    }
  }

  @BeforeAll
  static void patchThread() throws IOException {
    new ByteBuddy()
        .redefine(Thread.class)
        .visit(Advice.to(ThreadLimit.class).on(named("start")))
        .make()
        .saveIn(patchedClasses.toFile());
  }

  @BeforeEach
  void startServer() throws IOException {
    Files.deleteIfExists(folder.resolve("s"));
    server = TestServer.start("-listen", "unix/" + folder.resolve("s"));
  }

  @AfterEach
  void stop() {
    child.destroyForcibly().onExit().join();
    server.close();
  }

  @Test
  void aHeapThatStaysFullInterruptsTheHoldersWithinTheirLeases() throws Exception {
    run("fullHeap");
    killServer();
    expect("leader told in time", "task told in time");
    expectService();
    expectExit(0);
  }

  @Test
  void withoutThreadsAllHoldersAreToldWithinTheirLeasesAndTermWorksLater() throws Exception {
    run("noThread");
    killServer();
    expect("leader told in time", "task told in time", "listener told in time");
    expectService();
    expect("send TERM");
    child.toHandle().destroy();
    expectExit(143);
  }

  @Test
  void withoutThreadsABlockedListenerDelaysNoInterrupt() throws Exception {
    run("noThreadAndBlockedListener");
    killServer();
    expect("leader told in time", "task told in time");
    expectService();
    expectExit(0);
  }

  @Test
  void withoutThreadsFuturesCompleteAndATasksFutureKeepsItsLock() throws Exception {
    run("futuresWithoutThread");
    expect("held during the work: true", "released after the work");
  }

  @Test
  void withoutAThreadForTheDialACallFailsWithThatReason() throws Exception {
    run("dialWithoutThread");
    expect("cannot start a thread for the dial");
  }

  @Test
  void aLockWhoseReleaseFailsInAFullHeapIsNotRenewedForever() throws Exception {
    run("releaseInFullHeap");
    expect("the release failed", "a rival got the key");
    expectExit(0);
  }

  @Test
  void withoutThreadsEachErrorOfAListenerReachesTheUncaughtHandler() throws Exception {
    run("errorOfListener");
    expect("of the listener", "of the listener");
  }

  @Test
  void anotherErrorOfTheIoThreadReachesTheUncaughtHandlerAndTheProgramExits() throws Exception {
    run("errorOfEngine");
    expect("UnknownError");
    expectExit(0);
  }

  @Test
  void aFailedBuildLeavesNoThreadOrClientAndACloseNoThread() throws Exception {
    run("failedBuildsAndClose");
    expect("no thread after a failed build", "no thread after a failed build");
    expect("no thread after close");
    expectExit(0);
  }

  private void run(String method) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx16m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "--patch-module=java.base=" + patchedClasses,
            "-cp",
            System.getProperty("java.class.path"),
            TroubledProgram.class.getName(),
            method,
            server.address());
    builder.environment().clear();
    child = builder.redirectError(folder.resolve("errors").toFile()).start();
    // The end of the child also ends a read that waits for it.
    Process started = child;
    started
        .onExit()
        .orTimeout(PATIENCE_SECONDS + 30, TimeUnit.SECONDS)
        .whenComplete((ended, late) -> started.toHandle().destroyForcibly());
  }

  private void killServer() throws IOException {
    expect("kill the server");
    server.close();
    confirm();
  }

  private void expectService() throws IOException {
    expect("start the server");
    startServer();
    confirm();
    expect("leading again", "a later call succeeded");
  }

  private void confirm() throws IOException {
    child.getOutputStream().write('\n');
    child.getOutputStream().flush();
  }

  private void expect(String... lines) throws IOException {
    for (String line : lines) {
      assertEquals(
          line, child.inputReader().readLine(), Files.readString(folder.resolve("errors")));
    }
  }

  private void expectExit(int status) throws InterruptedException {
    assertTrue(child.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS), "the program does not exit");
    assertEquals(status, child.exitValue());
  }
}
