import { client } from "./clients.js";
import { find } from "./dom.js";
import { number, timestamp, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { request, encodeKey } from "./server.js";

// The table of recent denials. Only operators that may see all keys get it.

const interval = 2000;
const maxDenials = 8;

const section = find("#denials");

/** @type {Lookup} */
const reasons = {
	"no-right": "not allowed",
	"unknown-access-token": "unknown access token",
	"ended-access-token": "access token expired",
	"revoked-certificate": "certificate was revoked",
	"lock-of-another-identity": "lock of another client",
	"wrong-token": "guessing tokens",
	"wrong-limit": "a rule fixes another limit",
	"quota": "quota",
};

// watchDenials keeps the table up to date. The status reports a lost connection.
export const watchDenials = () => poll(() => showDenials().catch(() => {}), interval, section);

async function showDenials() {
	const denials = viewer.seesAll ? (await request("denials", `limit=${maxDenials}`)).denials : [];
	section.hidden = denials.length === 0;
	showRows(find("tbody", section), denials, nameOf, (denial) => [
		client(denial),
		denial.key ? [`${denial.op} `, keyLink(denial)] : "connect",
		[reasons[denial.reason] ?? denial.reason, denial.limit].filter(Boolean).join(" "),
		number(denial.count),
		timestamp(new Date(denial.last)),
	]);
}

/** @param {api.Denial} denial */
const nameOf = (denial) => [denial.op, denial.reason, denial.limit, denial.identity || denial.address, encodeKey(denial)].join(" ");
