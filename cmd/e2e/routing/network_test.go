package routing

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"postraft/proxy"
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
	t     testing.TB
	calls chan func() // are run on the thread that is in the namespace
	tasks sync.WaitGroup
}

// newNetwork creates a network, which ends with the test. dir takes its files.
func newNetwork(t testing.TB, dir string) *network {
	n := &network{
		t:     t,
		calls: make(chan func()),
	}
	n.tasks.Go(func() {
		runtime.LockOSThread() // The thread ends with the goroutine, because it is never unlocked.
		for call := range n.calls {
			call()
		}
	})
	t.Cleanup(func() {
		close(n.calls)
		n.tasks.Wait()
	})

	resolvConf := filepath.Join(dir, "resolv.conf")
	must(t, os.WriteFile(resolvConf, []byte("nameserver 127.0.0.1\n"), 0o644))
	must(t, n.do(func() error { return isolate(resolvConf) }))
	n.serveDNS()
	return n
}

// isolate moves the thread into new namespaces.
func isolate(resolvConf string) error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS | unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("unshare namespaces: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	// Without the file, the resolver uses 127.0.0.1 anyway.
	err := unix.Mount(resolvConf, "/etc/resolv.conf", "", unix.MS_BIND, "")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replace resolv.conf: %w", err)
	}

	ip := exec.Command(proxy.PostfixCommand("ip"), "-batch", "-")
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

// do calls f in the namespace. The sockets and processes that f creates stay there.
func (n *network) do(f func() error) error {
	result := make(chan error)
	n.calls <- func() { result <- f() }
	return <-result
}

// dial connects from an IP address to a numeric host:port.
func (n *network) dial(from netip.Addr, to string) (conn net.Conn, err error) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	err = n.do(func() (err error) {
		conn, err = dialer.Dial("tcp4", to)
		return err
	})
	return conn, err
}

// serve handles the connections to a port on any address until the test ends.
func (n *network) serve(port int, handle func(*textproto.Conn)) {
	var listener net.Listener
	must(n.t, n.do(func() (err error) {
		listener, err = net.Listen("tcp4", fmt.Sprintf(":%d", port))
		return err
	}))
	serveListener(n.t, listener, handle)
}

// serveListener handles the connections to a listener until the test ends.
func serveListener(t testing.TB, listener net.Listener, handle func(*textproto.Conn)) {
	var handlers sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		handlers.Wait()
	})
	handlers.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			handlers.Go(func() {
				defer conn.Close()
				stop := context.AfterFunc(t.Context(), func() { conn.Close() })
				defer stop()
				handle(textproto.NewConn(conn))
			})
		}
	})
}

// serveDNS answers queries until the test ends.
func (n *network) serveDNS() {
	var conn net.PacketConn
	must(n.t, n.do(func() (err error) {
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
