export declare class FakeLockServer {
    client(options?: ClientOptions): LockClient;
    advance(time: number): Promise<void>;
    expire(key: string): Promise<void>;
    disconnect(): void;
    reconnect(): void;
}
