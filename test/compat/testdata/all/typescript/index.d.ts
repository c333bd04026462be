export declare class LockClient implements AsyncDisposable {
    readonly name: string;
    constructor(addresses: string | readonly string[], options?: ClientOptions);
    static fromEnv(options?: ClientOptions): LockClient;
    request<K extends Keys, T>(key: K, callback: (lock: LockOf<K>) => T): Promise<Awaited<T>>;
    request<P extends Pool, T>(pool: P, callback: (lock: LockFrom<P>) => T): Promise<Awaited<T>>;
    request<P extends Pool, T>(pool: P, options: LockOptions & {
        ifAvailable?: false | undefined;
    }, callback: (lock: LockFrom<P>) => T): Promise<Awaited<T>>;
    request<P extends Pool, T>(pool: P, options: RequestOptions, callback: (lock: LockFrom<P> | null) => T): Promise<Awaited<T>>;
    request<K extends Keys, T>(key: K, options: LockOptions & {
        ifAvailable?: false | undefined;
    }, callback: (lock: LockOf<K>) => T): Promise<Awaited<T>>;
    request<K extends Keys, T>(key: K, options: RequestOptions, callback: (lock: LockOf<K> | null) => T): Promise<Awaited<T>>;
    acquire<P extends Pool>(pool: P, options?: LockOptions): Promise<LockFrom<P>>;
    acquire<K extends Keys>(key: K, options?: LockOptions): Promise<LockOf<K>>;
    tryAcquire<P extends Pool>(pool: P, options?: Omit<LockOptions, "wait" | "holderLookup">): Promise<LockFrom<P> | null>;
    tryAcquire<K extends Keys>(key: K, options?: Omit<LockOptions, "wait" | "holderLookup">): Promise<LockOf<K> | null>;
    query(key: string, options?: CallOptions): Promise<KeyStatus>;
    holder(key: string, options?: CallOptions): Promise<Holder | null>;
    renew(key: string, token: bigint | string, lease: number, options?: CallOptions): Promise<void>;
    release(key: string, token: bigint | string): Promise<void>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare class LockError extends Error {
    name: string;
    toJSON(): unknown;
}
export declare class LockTimeoutError extends LockError {
    readonly key: string;
    readonly holder: Holder | null;
    name: string;
    constructor(key: string, holder?: Holder | null, hint?: string);
}
export declare const LossReason: {
    readonly LeaseOver: "expired";
    readonly NotHeld: "not-held";
    readonly Taken: "taken";
    readonly HeldTooLong: "held-too-long";
    readonly Copied: "copied";
};
export type LossReason = (typeof LossReason)[keyof typeof LossReason];
export declare class LockLostError extends LockError {
    readonly key: string;
    readonly token: bigint;
    readonly reason: LossReason;
    name: string;
    constructor(key: string, token: bigint, reason: LossReason, { cause, hint }?: {
        cause?: unknown;
        hint?: string | undefined;
    });
}
export declare class LockNotHeldError extends LockError {
    readonly key: string;
    readonly token: bigint;
    readonly code: "not-held" | "taken";
    name: string;
    constructor(key: string, token: bigint, code: "not-held" | "taken");
}
export declare class LockReleasedError extends LockError {
    readonly key: string;
    name: string;
    constructor(key: string);
}
export declare class LockRefusedError extends LockError {
    readonly key: string | null;
    readonly code: string;
    name: string;
    constructor(key: string | null, code: string, detail?: string | undefined);
}
export declare class LockUnavailableError extends LockError {
    readonly failures: ReadonlyMap<string, Error>;
    name: string;
    constructor(failures: ReadonlyMap<string, Error>, advice?: string);
}
export declare class ClientClosedError extends LockError {
    name: string;
    constructor();
}
export interface Logger {
    debug?(message: string): void;
    info?(message: string): void;
    warn(message: string): void;
}
export interface TlsOptions {
    ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
    cert?: string | Uint8Array | undefined;
    key?: string | Uint8Array | undefined;
    caFile?: string | undefined;
    certFile?: string | undefined;
    keyFile?: string | undefined;
    passphrase?: string | undefined;
    servername?: string | undefined;
}
export type LockEventKind = "acquire" | "renew" | "hold" | "release";
export interface LockEvent {
    readonly kind: LockEventKind;
    readonly key: string;
    readonly token: bigint | null;
    readonly start: number;
    readonly duration: number;
    readonly error: unknown;
    readonly skipped?: boolean;
}
export type Hook = (event: LockEvent) => unknown;
export interface ClientOptions {
    name?: string | undefined;
    tls?: boolean | TlsOptions | undefined;
    accessToken?: string | undefined;
    accessTokenFile?: string | undefined;
    unavailableAfter?: number | undefined;
    dialTimeout?: number | undefined;
    pingInterval?: number | undefined;
    pingTimeout?: number | undefined;
    logger?: Logger | undefined;
    hook?: Hook | undefined;
}
export interface CallOptions {
    signal?: AbortSignal | undefined;
}
export type LockMode = "exclusive" | "shared";
export interface LockOptions extends CallOptions {
    lease?: number | undefined;
    margin?: number | undefined;
    wait?: number | undefined;
    mode?: LockMode | undefined;
    limit?: number | undefined;
    renew?: boolean | undefined;
    atLeast?: number | undefined;
    atMost?: number | undefined;
    note?: string | undefined;
    monitor?: number | undefined;
    holderLookup?: boolean | undefined;
}
export interface RequestOptions extends LockOptions {
    ifAvailable?: boolean | undefined;
}
export interface LockHandle extends AsyncDisposable {
    readonly signal: AbortSignal;
    readonly held: boolean;
    readonly leaseLeft: number;
    check(): void;
    renew(lease?: number, options?: CallOptions): Promise<void>;
    release(): Promise<void>;
    detach(): void;
    [Symbol.asyncDispose](): Promise<void>;
}
export interface Lock extends LockHandle {
    readonly key: string;
    readonly name: string;
    readonly mode: LockMode;
    readonly token: bigint;
}
export interface MultiLock extends LockHandle {
    readonly locks: readonly Lock[];
    tokenFor(key: string): bigint;
}
export type Keys = string | readonly string[];
export type LockOf<K extends Keys> = K extends string ? Lock : MultiLock;
export interface Pool {
    readonly any: readonly string[];
    readonly take?: number | undefined;
}
export type LockFrom<P extends Pool> = P extends {
    take: number;
} ? MultiLock : P extends {
    any: unknown;
    take?: undefined;
} ? Lock : Lock | MultiLock;
export interface KeyStatus {
    readonly token: bigint | null;
    readonly leaseLeft: number;
    readonly waiters: number;
}
export interface Holder {
    readonly name: string | null;
    readonly token: bigint;
    readonly holders: number;
    readonly age: number;
    readonly note?: string;
}
