import { LockRefusedError } from "../errors.js";
import { quote } from "../text.js";
import { ChurnMap } from "./churnmap.js";
import { Timer } from "./clock.js";
import type { Context } from "./context.js";
import { DialTime } from "./dialtime.js";
import type { Greeter } from "./identity.js";
import { Ring } from "./ring.js";
import { handshakeErrors, type Receiver, type Transport } from "./runtime.js";
import { Sleeper } from "./sleeper.js";
import {
  answers,
  codeOf,
  formatMember,
  formatRequest,
  isRetryable,
  MAX_LINE,
  type Message,
  parseMessage,
  type Reply,
  type Request,
  rejectsCredentials,
  UNKNOWN_TOKEN,
} from "./wire.js";

const TOO_OLD = "the server is too old for this client; upgrade the server";
/** Limits the attempts to find a connection number that the server accepts. */
const MAX_HELLOS = 10;
/** Limits the remembered X requests. Forgetting one only costs a redundant X. */
const MAX_GIVEN_UP = 1024;
/** Limits the rerouted tags. Forgetting one can only cost its acquire the place in the queue. */
const MAX_REROUTED = 1024;
const MAX_RECENT_GRANTS = 2048;

/** The link that opened a connection, and that opens the next one to its address. */
export interface Dialer {
  readonly address: string;
  error: Error | undefined;
  connected(connection: Connection, activeAddress: string): void;
  disconnected(connection: Connection, error: Error): void;
  dialFailed(connection: Connection, error: Error): void;
  dialOverdue(connection: Connection, error: Error): void;
  replace(connection: Connection): void;
  replaceNow(connection: Connection): void;
}

/** Is told what a connection learns about its server after the hello. */
export interface ServerObserver {
  handleNotice(connection: Connection, address: string, generation: number): void;
  handleRetryable(connection: Connection, reply: Reply): void;
  replaceOutdated(connection: Connection): void;
  markActive(connection: Connection): void;
  wakeWatchers(): void;
}

/** What the connections of one client share. */
export class Pool {
  /** All connections, including the dialing and the draining ones. */
  readonly connections = new Set<Connection>();
  /** The tokens delivered last. They distinguish a duplicate reply from a stray grant. */
  readonly recentGrants = new Ring<string>(MAX_RECENT_GRANTS);

  constructor(
    /** Reports whether a token belongs to one of the client's locks. */
    readonly isHeld: (token: string) => boolean,
    /** Runs when a refused hello shows that another process uses the client's ID. */
    readonly onCopy: (refused: Connection) => void,
  ) {}
}

/** One request on one connection. If it is done and has no reply, none can arrive any more. */
export class Call {
  done = false;
  reply: Reply | undefined;
  /** The reply refuses credentials that have been renewed since the connection presented them. */
  outdated = false;
  /** The server acted between notBefore and received. */
  notBefore = 0;
  received = 0;

  constructor(
    readonly connection: Connection,
    readonly request: Request,
    readonly sent: number,
    readonly sequence: number,
    readonly wake: () => void,
  ) {}

  /** The reply, unless the request was not executed and another attempt may get through. */
  get finalReply(): Reply | undefined {
    return this.reply && !this.outdated && !isRetryable(this.reply) ? this.reply : undefined;
  }
}

/** A pipelined connection to one server, from the dial to the close. */
export class Connection implements Receiver, Greeter {
  /** The connection number in the hello. */
  number = 0;
  state: "dialing" | "open" | "closed" = "dialing";
  /** The server's role and generation, as far as the client knows. */
  active = false;
  generation = 0;
  /** What the hello or the latest notice said. A reply can overtake the notice of a promotion. */
  standby = false;
  /** A draining connection gets no new requests, and closes after its last reply. */
  draining = false;
  readonly pending = new ChurnMap<number, Call>();
  /** The tags of the unanswered renewals that are no longer pending. */
  readonly forgottenRenewals = new Set<number>();
  readonly dialTime: DialTime;

  readonly #transport: Transport;
  readonly #timer = new Timer(() => this.#tick());
  readonly #givenUp = new Set<number>();
  /**
   * The tags of the acquires that a notice took off this connection. Their grants are not stray,
   * because the resend collects the same token, or the cancellation frees it.
   */
  readonly #rerouted = new Set<number>();
  readonly #tlsContext: unknown;
  #accessToken: string | undefined;
  /** The reply to an accepted hello, and the notices between it and the end of the handshake. */
  #welcome: (Message & { kind: "H" }) | undefined;
  readonly #earlyNotices: (Message & { kind: "notice" })[] = [];
  /** Whether the server has named the abilities that the client needs. */
  #able = false;
  #id = "";
  #partialLine = "";
  #hellos = 0;
  #sequence = 0;
  /** Replies to the calls up to this one do not show that the server is active again. */
  #inactiveSequence = 0;
  /** When the newest answered request was sent. The server decided all later replies after that. */
  #lastEcho = 0;
  #unansweredPing: { tag: number; sent: number } | undefined;
  #nextPing = 0;
  #silenceDeadline = Infinity;

  constructor(
    private readonly context: Context,
    private readonly pool: Pool,
    readonly link: Dialer,
    private readonly observer: ServerObserver,
  ) {
    this.dialTime = new DialTime(context);
    context.clock.set(this.#timer, this.dialTime.sliceEnd);
    pool.connections.add(this);
    this.#tlsContext = context.settings.tls?.context();
    this.#transport = context.runtime.dial(link.address, this);
  }

  /** Sends a request, and calls wake when the call is done. On a closed connection it is done. */
  send(request: Request, wake: () => void): Call {
    const call = new Call(this, request, this.context.clock.now(), ++this.#sequence, wake);
    if (this.state === "open") this.pending.set(request.tag, call);
    else call.done = true;
    // After a resend on this connection, a second grant would be stray.
    if (this.#rerouted.size > 0) this.#rerouted.delete(request.tag);
    this.post(request);
    return call;
  }

  /** Sends a request whose reply is ignored. */
  post(request: Request): void {
    if (this.state !== "open") return;
    const { list } = request;
    if (list) for (const key of list.keys) this.#transport.write(formatMember(key, list.limit));
    this.#transport.write(formatRequest(request));
  }

  /** Sends a request once, and returns its reply if that arrives in time. */
  async roundTrip(request: Request, timeout: number, signal?: AbortSignal) {
    const sleeper = new Sleeper(this.context.clock, signal);
    const call = this.send(request, sleeper.wake);
    if (!call.done) await sleeper.sleep(call.sent + timeout);
    this.forget(call);
    return call.reply;
  }

  forget(call: Call): void {
    if (call.done) return;
    const { op, tag } = call.request;
    this.pending.delete(tag);
    if (op === "K") this.forgottenRenewals.add(tag);
  }

  /** Makes the server ignore the requests that are still in transit on other connections. */
  giveUp(numbers: readonly number[]): void {
    for (const number of numbers) {
      if (this.state !== "open" || number === this.number || this.#givenUp.has(number)) continue;
      if (this.#givenUp.size >= MAX_GIVEN_UP) this.#givenUp.clear();
      this.#givenUp.add(number);
      this.#transport.write(`X ${number}\n`);
    }
  }

  /**
   * Goes on with a standby that has become active, and that executes the pending acquires. If only
   * the address has moved to the active node, a redirect replaces the connection.
   */
  promote(generation: number): void {
    this.active = true;
    this.generation = generation;
    this.link.error = undefined;
  }

  markInactive(): void {
    this.active = false;
    this.#inactiveSequence = this.#sequence;
  }

  /** Ends the pending acquires without a reply, so that their callers resend them. */
  rerouteAcquires(): void {
    if (this.#rerouted.size >= MAX_REROUTED) this.#rerouted.clear();
    for (const call of this.pending.values()) {
      if (call.request.op !== "A") continue;
      this.#rerouted.add(call.request.tag);
      this.#finish(call);
    }
  }

  /** Sends a due ping ahead of its timer, which must wait until the replies have been read. */
  pingIfDue(): void {
    const now = this.context.clock.now();
    if (this.state !== "open" || this.#isDrained() || now < this.#nextPing) return;

    this.#ping(now);
    // The timer must not stay due. After a long step it would fire before the reply has been read.
    const due = Math.min(this.#nextPing, this.#silenceDeadline);
    if (due > now) this.context.clock.set(this.#timer, due);
  }

  close(error: Error): void {
    if (this.state === "closed") return;
    const wasOpen = this.state === "open";
    this.state = "closed";
    this.context.clock.clear(this.#timer);
    this.pool.connections.delete(this);
    this.#transport.close();
    this.context.identity.endHello(this);
    if (wasOpen) this.context.identity.disconnected(this.#id);
    if (wasOpen) this.link.disconnected(this, error);
    else this.link.dialFailed(this, error);
    for (const call of this.pending.values()) this.#finish(call);
  }

  onOpen(): void {
    if (this.state === "dialing") this.context.identity.queueHello(this);
  }

  sendHello(id: string, number: number): void {
    const token = this.context.settings.accessToken?.();
    this.#accessToken = token;
    this.#id = id;
    this.number = number;
    this.#transport.write(`H ${id} ${number}${token ? ` ${token}` : ""}\n`);
    this.#transport.write("K#1 0 can facts details\n");
  }

  onData(chunk: string): void {
    const now = this.context.clock.now();
    const text = this.#partialLine + chunk;
    this.#silenceDeadline = Infinity;
    let start = 0;
    while (this.state !== "closed") {
      const end = text.indexOf("\n", start);
      if (end < 0) break;
      this.#handleLine(text.slice(start, end), now);
      start = end + 1;
    }
    this.#partialLine = text.slice(start);
    if (this.#partialLine.length >= MAX_LINE) this.#rejectInput("the reply is too long");
  }

  #rejectInput(reason: string): void {
    const error = new Error(reason);
    if (this.state === "dialing") handshakeErrors.add(error);
    this.close(error);
  }

  #handleLine(line: string, now: number): void {
    const message = parseMessage(line);
    if (!message) {
      this.#rejectInput(`not a reply of a lock server: ${quote(line.slice(0, 100))}`);
    } else if (message.kind === "malformed") {
      this.close(new Error(`error from the server: ${quote(message.text)}`));
    } else if (this.state === "dialing") {
      this.#handleHandshake(message, now);
    } else if ("key" in message) {
      this.#handleReply(message, now);
    } else if (message.kind === "notice") {
      this.observer.handleNotice(this, message.address, message.generation);
    } else if (message.kind === "P" && message.tag === this.#unansweredPing?.tag) {
      this.#lastEcho = Math.max(this.#lastEcho, this.#unansweredPing.sent);
      this.#unansweredPing = undefined;
    }
  }

  #handleHandshake(message: Message, now: number): void {
    if (message.kind === "H") {
      this.#welcome = message;
    } else if (message.kind === "notice") {
      if (this.#welcome) this.#earlyNotices.push(message);
    } else if (message.kind === "F" && message.names.includes("monitor")) {
      this.#able = true; // Such a server has all the other abilities too.
    } else if (message.kind === "E" && message.op === "H") {
      this.#helloRefused(message.code);
    } else if (message.kind === "F" || ("op" in message && codeOf(message) !== "need-hello")) {
      this.#rejectInput(TOO_OLD);
    }
    if (this.#welcome && this.#able) this.#open(this.#welcome, now);
  }

  #open(welcome: Message & { kind: "H" }, now: number): void {
    this.state = "open";
    this.context.identity.endHello(this);
    this.active = welcome.active;
    this.standby = !welcome.active;
    this.generation = welcome.generation;
    this.#nextPing = now + this.context.settings.pingInterval;
    this.context.clock.set(this.#timer, this.#nextPing);
    this.link.connected(this, welcome.address);
    for (const { address, generation } of this.#earlyNotices) {
      if (this.state === "open") this.observer.handleNotice(this, address, generation);
    }
  }

  #helloRefused(code: string): void {
    if (code === "client-in-use" && ++this.#hellos < MAX_HELLOS) {
      this.#repeatHello();
      return;
    }
    const detail = code === "denied" ? UNKNOWN_TOKEN : undefined;
    this.close(new LockRefusedError(null, code, detail));
  }

  /** A greater number has overtaken the hello. It came from this client, or else from a copy. */
  #repeatHello(): void {
    const { identity } = this.context;
    if (identity.provesCopy(this.number)) this.pool.onCopy(this);
    identity.endHello(this);
    this.onOpen();
  }

  #handleReply(reply: Reply, now: number): void {
    const call = reply.tag
      ? this.pending.get(reply.tag)
      : this.pending.values().find(({ request }) => answers(reply, request));
    if (!call) {
      if (reply.kind === "A" && !this.#rerouted.has(reply.tag)) {
        this.#releaseStray(reply.key, reply.token);
      } else if (this.forgottenRenewals.delete(reply.tag) && this.forgottenRenewals.size === 0) {
        this.observer.wakeWatchers();
      }
      return;
    }
    if (!answers(reply, call.request)) {
      this.close(new Error("a reply does not match the request with its tag"));
      return;
    }
    if (reply.kind === "A") this.pool.recentGrants.add(reply.token);
    call.reply = reply;
    call.received = now;
    this.#lastEcho = Math.max(this.#lastEcho, call.sent);
    call.notBefore = this.context.runtime.instant ? now : this.#lastEcho;
    call.outdated = rejectsCredentials(codeOf(reply)) && this.#isOutdated();
    this.#finish(call);
    if (call.outdated) {
      this.observer.replaceOutdated(this);
    } else if (isRetryable(reply)) {
      this.observer.handleRetryable(this, reply);
    } else if (!this.active && call.sequence > this.#inactiveSequence) {
      // A standby answers bad-lease itself if it cannot parse the request.
      if (codeOf(reply) !== "bad-lease") this.observer.markActive(this);
    }
  }

  /** Releases a grant that no call waits for, unless it repeats an earlier reply. */
  #releaseStray(key: string, token: string): void {
    if (this.pool.recentGrants.has(token) || this.pool.isHeld(token)) return;
    this.post({ op: "R", tag: this.context.identity.nextTag(), args: token, key });
    this.context.log("debug", `releasing a grant of ${quote(key)} that no call waits for`);
  }

  #isOutdated(): boolean {
    const { accessToken, tls } = this.context.settings;
    return accessToken?.() !== this.#accessToken || tls?.context() !== this.#tlsContext;
  }

  #finish(call: Call): void {
    this.pending.delete(call.request.tag);
    call.done = true;
    call.wake();
  }

  #tick(): void {
    const { clock, settings } = this.context;
    const now = clock.now();
    if (this.state === "dialing") {
      this.#timeDial();
    } else if (this.#isDrained()) {
      this.close(new Error("the connection was replaced"));
    } else if (now >= this.#silenceDeadline) {
      this.close(new Error(`the server was silent for ${settings.pingTimeout} ms after a ping`));
    } else {
      if (now >= this.#nextPing) this.#ping(now);
      clock.set(this.#timer, Math.min(this.#nextPing, this.#silenceDeadline));
    }
  }

  #timeDial(): void {
    const time = this.dialTime;
    time.endSlice(this.#transport);
    this.context.clock.set(this.#timer, time.sliceEnd);
    if (time.over) this.close(time.error());
    else if (time.entersGrace) this.link.dialOverdue(this, time.error());
  }

  #isDrained(): boolean {
    return this.draining && this.pending.size === 0;
  }

  #ping(now: number): void {
    const { pingInterval, pingTimeout } = this.context.settings;
    const tag = this.context.identity.nextTag();
    this.#transport.write(`P#${tag}\n`);
    this.#unansweredPing ??= { tag, sent: now };
    this.#nextPing = now + pingInterval;
    this.#silenceDeadline = Math.min(this.#silenceDeadline, now + pingTimeout);
  }
}
