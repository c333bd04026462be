<?php
// Sends invoices under a lock from lock_api. It renews the lock before each invoice, and throws if
// the lock is not granted or is lost.
function lock(string $method, array $parameters): ?string
{
    $http = ['method' => $method, 'ignore_errors' => true, 'timeout' => 70,
        'header' => 'Content-Type: application/json', 'content' => json_encode($parameters)];
    $body = file_get_contents('https://locks.example.com/locks/', false, stream_context_create(['http' => $http]));
    $answer = json_decode((string) $body, true);
    if ($method !== 'DELETE' && !isset($answer['token'])) {
        throw new RuntimeException($answer['detail'] ?? 'the lock server did not answer');
    }
    return $answer['token'] ?? null;
}

$key = 'invoices/send';
$token = lock('POST', ['key' => $key, 'lease' => '30s', 'wait' => '1m', 'name' => 'billing']);
try {
    foreach (unsentInvoices() as $invoice) {
        lock('PATCH', ['key' => $key, 'token' => $token, 'lease' => '30s']);
        sendInvoice($invoice, $token); // Must take less than the lease.
    }
} finally {
    lock('DELETE', ['key' => $key, 'token' => $token]);
}
