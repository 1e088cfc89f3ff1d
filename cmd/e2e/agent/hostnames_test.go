package agent

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// ownNames gives the processes of the test this hosts file, and a name server on their loopback. It needs ownHosts.
func ownNames(t *testing.T, hosts string) {
	t.Helper()
	dir := kit.ShortDir(t)
	for name, text := range map[string]string{"hosts": hosts, "resolv.conf": "nameserver 127.0.0.1\noptions use-vc\n"} {
		clitest.WriteFile(t, filepath.Join(dir, name), []byte(text))
		if err := unix.Mount(filepath.Join(dir, name), "/etc/"+name, "", unix.MS_BIND, ""); err != nil {
			t.Fatal(err)
		}
	}
}

// serveRecords runs a name server on the host that the test has entered. It answers each question with one record.
func serveRecords(t *testing.T, record func(dnsmessage.Question) dnsmessage.ResourceBody) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { ln.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			var m dnsmessage.Message
			query := make([]byte, 512)
			if n, _ := conn.Read(query); n > 2 && m.Unpack(query[2:n]) == nil {
				m.Response, m.Authoritative = true, true
				m.Answers = []dnsmessage.Resource{{Body: record(m.Questions[0]),
					Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET}}}
				reply, _ := m.Pack()
				conn.Write(append([]byte{0, byte(len(reply))}, reply...))
			}
			conn.Close()
		}
	})
}

// TestAgent_JoinByName ensures that the hosts file comes before DNS, and that each address of a name is tried.
func TestAgent_JoinByName(t *testing.T) {
	t.Parallel()
	ownHosts(t)
	ownNames(t, "198.51.100.7 mx1.example.com\n203.0.113.1 mx1.example.com\n")
	addHost(t, "n1", "cable; ip -n $host address add 203.0.113.1/24 dev eth0")
	addHost(t, "n2", "cable; ip -n $host address add 203.0.113.2/24 dev eth0")
	secret := trust.NewSecret()
	enter(t, "n1")
	addressAgent(t, "n1", secret, "--bootstrap-expect", "1")
	enter(t, "n2")
	serveRecords(t, func(dnsmessage.Question) dnsmessage.ResourceBody {
		return &dnsmessage.AResource{A: [4]byte{198, 51, 100, 1}}
	})
	second, _ := addressAgent(t, "n2", secret, "--join", "mx1.example.com")
	second.Fails(cli.ExitTempFail, []string{"198.51.100.1:7951"}, "join", "only-in-dns.example.com")
}

// TestAgent_OwnCertificate ensures that a client trusts the agent under each of its names, after the command of status.
func TestAgent_OwnCertificate(t *testing.T) {
	t.Parallel()
	ownHosts(t)
	ownNames(t, "203.0.113.1 mx1.example.com relay.example.com\n")
	addHost(t, "n1", "cable; ip -n $host address add 203.0.113.1/24 dev eth0; ip -n $host address add 2001:db8::1/64 dev eth0 nodad")
	enter(t, "n1")
	c, agent := addressAgent(t, "mx1", trust.NewSecret(), "--bootstrap-expect", "1", "--api", ":7953")
	awaitStart(t, agent)
	c.WaitFor("the API has a certificate", func(s map[string]any) bool { return s["api_fingerprint"] != nil })
	status := c.OK("status")
	_, fetch, _ := strings.Cut(status, "fetch it: ")
	fetch, _, _ = strings.Cut(fetch, "\n")
	cmd := exec.Command("sh", "-ec", fetch+`
		for name in "hostname mx1" "hostname mx1.example.com" "hostname relay.example.com" "ip 203.0.113.1" "ip 2001:db8::1"; do
			openssl s_client -connect 203.0.113.1:7953 -CAfile postraft.crt -verify_return_error -verify_$name
		done`)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s\n%s", err, out, status)
	}
}
