export declare class FakeLockServer implements AsyncDisposable {
    client(options?: ClientOptions): LockClient;
    listen(port?: number): Promise<string>;
    install(): Promise<void>;
    reset(): Promise<void>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
    advance(time: number): Promise<void>;
    expire(key: string): Promise<void>;
    disconnect(): void;
    reconnect(): void;
}
