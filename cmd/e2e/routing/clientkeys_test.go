package routing

import (
	"net"
	"net/netip"
	"net/textproto"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// clientKeysMainCF and clientKeysMasterCF give each kind of table for clients a port. A client may relay there only if the table lists it.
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

// keysByClient has, for some clients, the keys with which a postmaster may try to list them. If a key matches any client, it matches its own.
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

// TestClientKeys_LikePostfix ensures that a key is said to never match exactly if Postfix does not find its client by it.
func TestClientKeys_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	l.addIPv6Clients()
	uses := []struct{ table, value, port string }{
		{table: "trusted", value: "OK", port: "2501"},
		{table: "access", value: "OK", port: "2502"},
		{table: "screen", value: "permit", port: "2503"},
	}
	for _, use := range uses {
		l.raftTable(use.table, "hash", "198.51.100.1 "+use.value+"\n")
	}
	l.configure(clientKeysMainCF, clientKeysMasterCF)
	l.startPostfix()
	var review api.Review
	l.client.OnReview = func(latest api.Review) { review = latest }

	for _, use := range uses {
		for client, keys := range keysByClient {
			for key := range strings.FieldsSeq(keys) {
				kit.Must(t, l.client.Put(t.Context(), use.table, []byte(key), []byte(use.value), false))
				isReported := slices.ContainsFunc(review.Problems, func(p api.Problem) bool { return p.Kind == api.IneffectiveKey })
				if matches := l.mayRelay(netip.MustParseAddr(client), use.port); matches == isReported {
					t.Errorf("%s in %s: Postfix finds %s: %v, but the problems are %v", key, use.table, client, matches, review.Problems)
				}
				_, err := l.client.Delete(t.Context(), use.table, []byte(key), false)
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
	ip := exec.Command(postcmd.PostfixCommand("ip"), "-batch", "-")
	ip.Stdin = strings.NewReader(commands.String())
	kit.Must(l.t, l.network.Do(ip.Run))
}

// mayRelay reports whether Postfix accepts a foreign recipient from a client. Any reply but that and a rejection fails the test.
func (l *lab) mayRelay(client netip.Addr, port string) bool {
	server := publicAddress
	if client.Is6() {
		server = "::1"
	}
	conn, err := l.network.dial(client, net.JoinHostPort(server, port))
	kit.Must(l.t, err)
	defer conn.Close()
	kit.Must(l.t, conn.SetDeadline(time.Now().Add(testkit.Patience)))

	text := textproto.NewConn(conn)
	for _, command := range []string{"", "HELO client.test", "MAIL FROM:<>", "RCPT TO:<ann@far.test>"} {
		if command != "" {
			kit.Must(l.t, text.PrintfLine("%s", command))
		}
		code, reply, err := text.ReadResponse(0)
		kit.Must(l.t, err)
		if code >= 500 {
			return false
		}
		if code >= 400 {
			l.t.Fatalf("%s on port %s gets %d %s", client, port, code, reply)
		}
	}
	return true
}
