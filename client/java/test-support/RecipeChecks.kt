// Checks the Kotlin recipe of docs/use/blocks.md, which "check.sh package" compiles beside this file.

import io.github.caddylock.*
import io.github.caddylock.testing.FakeLockServer
import java.io.IOException
import java.time.Duration
import java.util.concurrent.Executor
import java.util.concurrent.LinkedBlockingQueue
import java.util.concurrent.TimeUnit
import kotlinx.coroutines.*
import kotlinx.coroutines.future.await

private val patience: Duration = Duration.ofMinutes(1)
private val locks: LockClient = LockClient.fromEnvironment()
private val rival: LockClient = LockClient.fromEnvironment()

/** Waits for the key. The client renews a dropped lock, so that would end in a timeout. */
private fun expectFree(key: String) = rival.acquire(key, patience, patience).close()

/** Checks that the lock is still held, here and at the server. */
private fun expectHeld(lock: Lock) {
  lock.renew(patience)
  check(rival.tryAcquire(lock.key()).isEmpty) { "a rival got ${lock.key()}" }
}

private suspend fun awaitWaiters(key: String, count: Int) {
  while (rival.query(key).waiters() != count) delay(5)
}

/** Cancels a waiting coroutine after its grant has arrived, but before it has resumed. */
private suspend fun cancelAtTheGrant(key: String, waiter: suspend () -> Unit) = coroutineScope {
  val steps = LinkedBlockingQueue<Runnable>()
  val dispatcher = Executor { steps.add(it) }.asCoroutineDispatcher()
  val first = rival.acquire(key)
  val job = launch(dispatcher, CoroutineStart.UNDISPATCHED) { waiter() }
  first.close()

  val resume = checkNotNull(steps.poll(patience.seconds, TimeUnit.SECONDS)) { "no grant arrived" }
  job.cancel()
  resume.run()
  check(job.isCompleted) { "the coroutine did not end" }
}

private suspend fun resultIsReturnedAfterTheRelease() {
  val result =
      locks.locked("result") { lock ->
        yield()
        expectHeld(lock)
        "done"
      }
  check(result == "done")
  rival.tryAcquire("result").orElseThrow().close()
}

private suspend fun errorReleasesTheLock() {
  val outcome = runCatching { locks.locked("error") { throw IOException() } }
  check(outcome.exceptionOrNull() is IOException) { outcome }
  expectFree("error")
}

private suspend fun lossIsThrownAfterTheWork() {
  FakeLockServer().use { server ->
    val outcome = runCatching { server.client().locked("k") { server.forceRelease("k") } }
    check(outcome.exceptionOrNull() is LockLostException) { outcome }
  }
}

private suspend fun timeoutWithdrawsTheAcquire() {
  rival.acquire("timeout").use {
    withTimeoutOrNull(200) { locks.locked("timeout") { error("the work ran without the key") } }
    awaitWaiters("timeout", 0)
  }
  expectFree("timeout")
}

/** Shows that cancelAtTheGrant meets the moment that the recipe is for. */
private suspend fun plainAwaitDropsTheGrant() {
  val grant = lazy { locks.acquireAsync("plain", LockOptions.defaults()) }
  cancelAtTheGrant("plain") { grant.value.await().use { error("the cancelled work ran") } }
  grant.value.join().use(::expectHeld)
}

private suspend fun cancellationAtTheGrantReleasesTheLock() {
  cancelAtTheGrant("crossed") { locks.locked("crossed") { error("the cancelled work ran") } }
  expectFree("crossed")
}

private suspend fun cancelledWorkKeepsTheKeyUntilItEnds() = coroutineScope {
  val granted = CompletableDeferred<Lock>()
  val mayEnd = CompletableDeferred<Unit>()
  val job = launch {
    locks.locked("running") { lock ->
      withContext(NonCancellable) {
        granted.complete(lock)
        mayEnd.await()
      }
    }
  }
  val lock = granted.await()
  job.cancel()
  yield()
  try {
    expectHeld(lock)
  } finally {
    mayEnd.complete(Unit)
  }
  job.join()
  expectFree("running")
}

private suspend fun lateCancelOfTheFutureKeepsTheLock() {
  val grant = locks.acquireAsync("late", LockOptions.defaults())
  grant.await().use { lock ->
    check(!grant.cancel(true)) { "a completed future was cancelled" }
    expectHeld(lock)
  }
}

fun main() = runBlocking {
  val checks =
      listOf(
          ::resultIsReturnedAfterTheRelease,
          ::errorReleasesTheLock,
          ::lossIsThrownAfterTheWork,
          ::timeoutWithdrawsTheAcquire,
          ::plainAwaitDropsTheGrant,
          ::cancellationAtTheGrantReleasesTheLock,
          ::cancelledWorkKeepsTheKeyUntilItEnds,
          ::lateCancelOfTheFutureKeepsTheLock,
      )
  for (next in checks) {
    withTimeout(2 * patience.toMillis()) { next() }
    println("Kotlin: ${next.name}")
  }
  locks.close()
  rival.close()
}
