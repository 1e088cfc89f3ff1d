// Package site tests a whole mail site, and judges it by what SMTP clients get. Package chaos judges the agents instead.
//
// A site has two or three relays with a genuine Postfix, and a MariaDB with the mailboxes. Each host has its own network, mounts and
// processes, so the test sets it up with the commands and paths of the manual. The test keeps its own list of who should receive
// what, and sends messages to all relays while it draws events from a seed. The messages enter on port 25, through a submission service
// that does not validate recipients, and through sendmail(1). An event is a failure and its repair. If a warning names the repair,
// the test runs exactly that command.
//
// # Invariants
//
//  1. A valid recipient gets no 5xx reply and no bounce. A recipient that is added during a failure counts from the moment when the
//     relay stops rejecting it, and the test logs how long that took. Where postraft cannot prevent a rejection, as after main.cf was
//     overwritten, status warns on every node.
//  2. Mail for the recipients from before a failure is delivered while the failure lasts.
//  3. After the repair, no entry is missing, unknown recipients get 550 again, and no warning remains.
//  4. A slow link, a slow disk or a slow first sync defers no message for the recipients from before.
//
// # Running it
//
// The test needs root:
//
//	make site-test DURATION=30m SEED=7
//
// Environment variables have the settings:
//
//	SITE_DURATION  how long new events begin (default: 1m)
//	SITE_SEED      decides the order of the events, and the relays that they strike (default: 1)
//	SITE_EVENTS    names of events, with commas, to run once each instead
package site
