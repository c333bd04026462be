"""The conformance driver of caddylock.Client."""

import queue
import sys
import threading

import caddylock
import driver


class Commands(driver.Commands):
    def __init__(self):
        super().__init__(caddylock.Client)
        self.cancellations = {}
        self.endings = {}

    def connect(self):
        self.client.__enter__()

    def acquire(self, call, **fields):
        self.locks[call] = self.form("acquire", cancel=self.cancellations[call], **fields)
        return self.locks[call]

    def run(self, call, stubborn=False, elsewhere=False, **fields):
        with self.form("lock", cancel=self.cancellations[call], **fields) as self.locks[call]:
            driver.answer_result(call, self.locks[call], "entered")
            if not stubborn:
                threading.Thread(target=self.end_when_told, args=[call], daemon=True).start()
            error = self.endings[call].get()
            while stubborn and isinstance(error, caddylock.AcquireCancelled):
                error = self.endings[call].get()
            if error:
                raise error

    def campaign(self, call, background=False, **fields):
        from caddylock.election import Election  # It would slow every start.

        def lead(term):
            driver.answer(call, "entered", token=term.token)
            while self.endings[call].empty():
                if term.ended.wait(0.01):
                    driver.answer(call, "told")
                    return
            if error := self.endings[call].get():
                raise error

        self.serve(self.new_election(Election, call, **fields), lead, background)

    def spread(self, call, background=False, stubborn=False, **fields):
        from caddylock.spread import Spread

        def work(term):
            endings = self.endings_of(call, term.key)
            driver.answer_term(call, "entered", term)
            while endings.empty():
                if term.ended.wait(0.01):
                    driver.answer_term(call, "told", term)
                    if not stubborn:
                        return
                    break
            if error := endings.get():
                raise error

        self.serve(self.new_election(Spread, call, **fields), work, background)

    def serve(self, election, lead, background):
        if background:
            election.start(lead).exception()  # The handler has reported it.
        else:
            election.run(lead)

    def resign(self, call):
        threading.Thread(target=self.elections[call].stop, daemon=True).start()

    def leader(self, key):
        from caddylock.election import Election

        return Election(self.client, key).leader()

    def end_when_told(self, call):
        self.locks[call].lost.wait()
        self.leave(call)

    def endings_of(self, call, key):
        return self.endings.setdefault((call, key) if key else call, queue.SimpleQueue())

    def leave(self, call, key=None, fail=False):
        self.endings_of(call, key).put(driver.BodyError() if fail else None)

    def cancel(self, call):
        self.cancellations[call].cancel()
        self.endings[call].put(caddylock.AcquireCancelled())

    def watch(self, lock):
        self.locks[lock].lost.wait()
        self.check(lock)

    def close(self):
        self.client.close()
        driver.expect_no_thread()

    def execute(self, call, verb, fields):
        try:
            driver.answer_result(call, getattr(self, verb)(**fields))
        except Exception as error:
            driver.answer_error(call, error)


# The client outlives the input, so that its exit handler is put to the test.
commands = Commands()
print("ready", flush=True)
for line in sys.stdin:
    command = driver.parse(line)
    commands.cancellations[command[0]] = caddylock.Cancellation()
    commands.endings[command[0]] = queue.SimpleQueue()
    threading.Thread(target=commands.execute, args=command, daemon=True).start()
