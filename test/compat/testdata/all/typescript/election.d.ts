export interface ElectionOptions {
    lease?: number | undefined;
    margin?: number | undefined;
    note?: string | undefined;
    interval?: number | undefined;
    onError?: ((error: unknown, key?: string) => unknown) | undefined;
}
export interface Term {
    readonly token: bigint;
    readonly signal: AbortSignal;
    readonly held: boolean;
}
export interface SpreadTerm extends Term {
    readonly key: string;
}
export declare class Spread {
    constructor(locks: LockClient, group: string, keys: readonly string[], options?: ElectionOptions);
    run(work: (term: SpreadTerm) => unknown): Promise<void>;
    start(work: (term: SpreadTerm) => unknown): void;
    stop(): Promise<void>;
}
export declare class Election {
    constructor(locks: LockClient, key: string, options?: ElectionOptions);
    run(lead: (term: Term) => unknown): Promise<void>;
    start(lead: (term: Term) => unknown): void;
    stop(): Promise<void>;
    leader(options?: CallOptions): Promise<Holder | null>;
}
