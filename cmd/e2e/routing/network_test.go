package routing

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
	"postraft/proxy/postcmd"
)

// The addresses of a lab.
const (
	publicAddress   = "192.0.2.25" // of the relay
	internalAddress = "10.1.0.1"   // of the relay
	remoteAddress   = "198.51.100.25"
)

// The clients of a lab, as NAME[IP]. The DNS confirms each name.
const (
	outsideClient    = "mail.sender.test[203.0.113.5]"
	namelessClient   = "unknown[203.0.113.9]"
	blocklistClient  = "spam.sender.test[203.0.113.66]" // is on every DNS list
	greylistedClient = "new.sender.test[203.0.113.77]"  // the policy service defers it
	partnerClient    = "a.good.test[192.0.2.1]"
	insideClient     = "pc.corp.test[10.1.0.7]"
	localClient      = "localhost[127.0.0.1]"
)

// splitClient splits NAME[IP].
func splitClient(client string) (name string, addr netip.Addr) {
	name, ip, _ := strings.Cut(strings.TrimSuffix(client, "]"), "[")
	return name, netip.MustParseAddr(ip)
}

// A network is a network namespace in which every IPv4 address is local, so that nothing can leave it. Its resolver is
// the mock on 127.0.0.1.
type network struct {
	*kit.Thread
	t     testing.TB
	tasks sync.WaitGroup
}

// newNetwork creates a network, which ends with the test. dir takes its files.
func newNetwork(t testing.TB, dir string) *network {
	thread, err := kit.NewIsolatedThread()
	kit.Must(t, err)
	n := &network{Thread: thread, t: t}
	t.Cleanup(func() {
		thread.Close()
		n.tasks.Wait()
	})

	resolvConf := filepath.Join(dir, "resolv.conf")
	kit.Must(t, os.WriteFile(resolvConf, []byte("nameserver 127.0.0.1\n"), 0o644))
	kit.Must(t, n.Do(func() error { return configureNetwork(resolvConf) }))
	n.serveDNS()
	return n
}

// configureNetwork sets up the new namespaces of the calling thread.
func configureNetwork(resolvConf string) error {
	// Without the file, the resolver uses 127.0.0.1 anyway.
	err := unix.Mount(resolvConf, "/etc/resolv.conf", "", unix.MS_BIND, "")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replace resolv.conf: %w", err)
	}

	ip := exec.Command(postcmd.PostfixCommand("ip"), "-batch", "-")
	ip.Stdin = strings.NewReader("link set lo up\n" +
		"address add " + publicAddress + "/32 dev lo\n" +
		"address add " + internalAddress + "/32 dev lo\n" +
		"route add local 0.0.0.0/0 dev lo\n")
	out, err := ip.CombinedOutput()
	if err != nil {
		return fmt.Errorf("configure the network: %w: %s", err, out)
	}
	return nil
}

// dial connects from an IP address to a numeric host:port.
func (n *network) dial(from netip.Addr, to string) (conn net.Conn, err error) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	err = n.Do(func() (err error) {
		conn, err = dialer.Dial("tcp", to)
		return err
	})
	return conn, err
}

// serve handles the connections to a port on any address until the test ends.
func (n *network) serve(port int, handle func(*textproto.Conn)) {
	var listener net.Listener
	kit.Must(n.t, n.Do(func() (err error) {
		listener, err = net.Listen("tcp4", fmt.Sprintf(":%d", port))
		return err
	}))
	kit.Serve(n.t, listener, handle)
}

// serveDNS answers queries until the test ends.
func (n *network) serveDNS() {
	var conn net.PacketConn
	kit.Must(n.t, n.Do(func() (err error) {
		conn, err = net.ListenPacket("udp4", "127.0.0.1:53")
		return err
	}))
	n.t.Cleanup(func() { conn.Close() })

	n.tasks.Go(func() {
		buffer := make([]byte, 1500)
		for {
			size, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			var message dnsmessage.Message
			if message.Unpack(buffer[:size]) != nil || len(message.Questions) != 1 {
				continue
			}
			answerDNS(&message)
			packed, err := message.Pack()
			if err == nil {
				conn.WriteTo(packed, from)
			}
		}
	})
}

// answerDNS turns a query into its response.
func answerDNS(message *dnsmessage.Message) {
	question := message.Questions[0]
	message.Response = true
	message.RecursionAvailable = true
	message.Additionals = nil

	record := dnsRecord(strings.ToLower(question.Name.String()))
	_, isPointer := record.(*dnsmessage.PTRResource)
	switch {
	case record == nil:
		message.RCode = dnsmessage.RCodeNameError
	case isPointer && question.Type == dnsmessage.TypePTR, !isPointer && question.Type == dnsmessage.TypeA:
		message.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET, TTL: 60},
			Body:   record,
		}}
	}
}

// dnsRecord returns the only record of a name, or nil. Every name but those of clients and DNS lists is the remote host.
func dnsRecord(name string) dnsmessage.ResourceBody {
	for _, client := range []string{outsideClient, blocklistClient, greylistedClient, partnerClient, insideClient} {
		hostname, addr := splitClient(client)
		octets := strings.Split(addr.String(), ".")
		slices.Reverse(octets)
		reversed := strings.Join(octets, ".")

		switch {
		case name == hostname+".":
			return &dnsmessage.AResource{A: addr.As4()}
		case name == reversed+".in-addr.arpa.":
			return &dnsmessage.PTRResource{PTR: dnsmessage.MustNewName(hostname + ".")}
		case name == reversed+".dnsbl.test." && client == blocklistClient:
			return &dnsmessage.AResource{A: [4]byte{127, 0, 0, 2}}
		}
	}
	if strings.HasSuffix(name, ".arpa.") || strings.HasSuffix(name, ".dnsbl.test.") {
		return nil
	}
	return &dnsmessage.AResource{A: netip.MustParseAddr(remoteAddress).As4()}
}
