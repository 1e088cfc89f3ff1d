package routing

// A "client key" lists an SMTP client in a hash table, such as "203.0.113.5" or "sender.test". Some keys look right but never match, such
// as "203.0.113.*", and postraft warns about them. This file compares the warnings with a real Postfix, in a network namespace (the lab).

import (
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// clientKeysMainCF and clientKeysMasterCF open one port for each of three tables: in mynetworks, in check_client_access, and in
// postscreen_access_list. On each port, a client may relay only if the table of the port lists it.
const (
	clientKeysMainCF = `
inet_protocols = all
inet_interfaces = all
mynetworks = 127.0.0.1
local_recipient_maps =
smtpd_relay_restrictions = reject_unauth_destination
smtpd_client_event_limit_exceptions = static:all
proxy_read_maps = proxy:raft:trusted proxy:raft:access proxy:raft:screen
by_access = check_client_access proxy:raft:access, reject
postscreen_access_list = proxy:raft:screen, reject
postscreen_blacklist_action = drop
postscreen_cache_map =
postscreen_greet_banner =
`
	clientKeysMasterCF = `
2501 inet n - n - - smtpd -o mynetworks=proxy:raft:trusted -o smtpd_relay_restrictions=permit_mynetworks,reject
2502 inet n - n - - smtpd -o smtpd_relay_restrictions=$by_access
2503 inet n - n - 1 postscreen
smtpd pass - - n - - smtpd -o smtpd_relay_restrictions=check_client_access,static:OK,reject
`
)

// keysByClient has the keys with which a postmaster may try to list each client. Each key stands under a client that it would match if
// it could match at all, so one SMTP session decides whether the key works.
var keysByClient = map[string]string{
	"203.0.113.5": `203.0.113.5 203.0.113 203.0 203 203.0.113. 203.0.113.0/24 203.0.113.5/32 [203.0.113.5] 203.000.113.005 203.0.113.*
		203.0.113.1-9 ::ffff:203.0.113.5 ip:203.0.113.5 203.0.113.5:25
		mail.sender.test sender.test test .sender.test *.sender.test mail.sender.test. @sender.test`,
	"203.0.113.9": `unknown`,
	"2001:db8::1": `2001:db8::1 2001:db8: 2001:db8 2001 2001:db8:0:0:0:0:0:1 2001:db8:0::1 2001:0db8::1 2001:0db8 2001:db8:0:0:0 2001:db8:::1
		[2001:db8::1] 2001:db8::/32 [2001:db8::]/32 2001:db8::1/128 ipv6:2001:db8::1 [ipv6:2001:db8::1] 2001:db8:*`,
	"2001:db8:1:2:3:4:5:6": `2001:db8:1:2:3:4:5:6 2001:db8:1:2:3:4:5 2001:db8:1:2 2001:db8:1:2:3:4:5:6:7`,
	"2001:db8:0:1:2:3:4:5": `2001:db8:0:1:2:3:4:5 2001:db8:0 2001:db8::1:2:3:4:5`,
	"2001:db8:0:0:1::":     `2001:db8:0:0:1:: 2001:db8:0:0`,
	"fd00::a:b":            `fd00::a:b fd00::/8 fd00: fd00::a:b%lo`,
	"::1":                  `::1 0:0:0:0:0:0:0:1 [::1]`,
}

// TestClientKeys_LikePostfix ensures that Put warns about a key if and only if Postfix cannot match it.
func TestClientKeys_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	l.addIPv6Clients()
	clientTables := []struct{ name, permitValue, port string }{
		{name: "trusted", permitValue: "OK", port: "2501"},
		{name: "access", permitValue: "OK", port: "2502"},
		{name: "screen", permitValue: "permit", port: "2503"},
	}
	for _, target := range clientTables {
		l.raftTable(target.name, "hash", "198.51.100.1 "+target.permitValue+"\n")
	}
	l.configure(clientKeysMainCF, clientKeysMasterCF)
	l.startPostfix()
	var review api.Review // what the agent has said about the latest write
	l.client.OnReview = func(latest api.Review) { review = latest }

	for _, target := range clientTables {
		for client, keys := range keysByClient {
			for key := range strings.FieldsSeq(keys) {
				kit.Must(t, l.client.Put(t.Context(), target.name, []byte(key), []byte(target.permitValue), false))
				hasWarned := slices.ContainsFunc(review.Problems, func(p api.Problem) bool { return p.Kind == api.IneffectiveKey })
				postfixMatches := l.mayRelay(netip.MustParseAddr(client), target.port)
				if wantWarning := !postfixMatches; hasWarned != wantWarning {
					t.Errorf("%s in %s: Postfix finds %s: %v, but the problems are %v",
						key, target.name, client, postfixMatches, review.Problems)
				}
				_, err := l.client.Delete(t.Context(), target.name, []byte(key), false)
				kit.Must(t, err)
			}
		}
	}
}

// addIPv6Clients gives the lab's network the IPv6 addresses in keysByClient.
func (l *lab) addIPv6Clients() {
	var commands strings.Builder
	for client := range keysByClient {
		if addr := netip.MustParseAddr(client); addr.Is6() && !addr.IsLoopback() {
			commands.WriteString("address add " + client + "/128 dev lo nodad\n")
		}
	}
	ipPath := postcmd.PostfixCommand("ip") // This function finds any program in PATH or /usr/sbin.
	ip := exec.Command(ipPath, "-batch", "-")
	ip.Stdin = strings.NewReader(commands.String())
	kit.Must(l.t, l.network.Do(ip.Run))
}

// mayRelay reports whether Postfix accepts a recipient in a foreign domain from a client. A temporary error (4xx) fails the test.
func (l *lab) mayRelay(client netip.Addr, port string) bool {
	server := publicAddress
	if client.Is6() {
		server = "::1"
	}
	conn, err := l.network.dial(client, net.JoinHostPort(server, port))
	kit.Must(l.t, err)
	defer conn.Close()

	smtp := kit.NewSession(conn)
	reply, err := smtp.ReadReply()
	if err == nil && !kit.IsRefusal(reply) {
		reply, err = smtp.Transaction("HELO client.test", "MAIL FROM:<>", "RCPT TO:<ann@far.test>")
	}
	kit.Must(l.t, err)
	if strings.HasPrefix(reply, "4") {
		l.t.Fatalf("%s on port %s gets %s", client, port, reply)
	}
	return !kit.IsRefusal(reply)
}
