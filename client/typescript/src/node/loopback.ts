import { BlockList, isIP, isIPv6, type LookupFunction } from "node:net";
import { LockRefusedError } from "../errors.js";

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("::1", "ipv6");

function isLoopback(ip: string): boolean {
  return LOOPBACK.check(ip, isIPv6(ip) ? "ipv6" : "ipv4");
}

/** As after a server's refusal of the token, calls fail at once with this error. */
function refusal(host: string): LockRefusedError {
  const error = new LockRefusedError(null, "denied");
  const advice =
    "turn TLS on with the option tls or LOCK_TLS_CA, or trust the network with tls: false or LOCK_TLS=false";
  error.message = `the access token would reach ${host} unencrypted; ${advice}`;
  return error;
}

/**
 * Returns the lookup for a connection to host that carries an access token without TLS. It finds
 * only the loopback. Node does not look up an IP address, so this function throws for another one.
 */
export function loopbackLookup(host: string, lookup: LookupFunction): LookupFunction {
  if (isIP(host) && !isLoopback(host)) throw refusal(host);
  return (name, options, callback) => {
    lookup(name, { ...options, all: true }, (error, found) => {
      const local = Array.isArray(found) ? found.filter(({ address }) => isLoopback(address)) : [];
      if (!local[0]) callback(error ?? refusal(host), []);
      else if (options.all) callback(null, local);
      else callback(null, local[0].address, local[0].family);
    });
  };
}
