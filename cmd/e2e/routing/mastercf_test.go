package routing

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// masterEntries returns entries of master.cf without their names. Each has at most one fault, and master(8) accepts them all.
func masterEntries() []string {
	entries := []string{
		"unix - - n - - smtpd -o smtpd_banner=mx",
		"unix - - n - - discard -uo { max_idle = 5s }",
		"unix - - n - - smtpd -o smtpd_banner = mx",
		"unix - - n - - smtpd -o smtpd_client_restrictions=permit_mynetworks, reject",
		"unix - - n - - smtpd -o smtpd_banner=mx # comment",
		"unix - - n - - smtpd smtpd_banner=mx",
		"unix - - n - - smtpd -o",
		"unix - - n - - smtpd -O smtpd_banner=mx",
		"unix - - n - - smptd",
		"unix - - n - 1 postscreen stray",
		"unix - - n - - error stray",
		"unix - - n - - lmtp flags=DO",
		"unix - - n - - lmtp flags=Z",
		"unix - - n - - smtp stray",
		"unix - n n - - pipe flags=Rq. user=nobody null_sender= argv=/bin/true -x a=b",
		"unix - n n - - pipe flags=Z user=nobody argv=/bin/true",
		"unix - n n - - pipe usr=nobody argv=/bin/true",
		"unix - n n - - pipe argv=/bin/true user=nobody",
		"unix - n n - - pipe user=nobody",
		"unix - n n - - pipe user=root argv=/bin/true",
		"unix - n n - - pipe user=postfix argv=/bin/true",
		"unix - n n - - pipe user=nobody:root argv=/bin/true",
		"unix - n n - - pipe user=no-such-account argv=/bin/true",
		"unix - - n - - pipe user=nobody argv=/bin/true",
		"unix - n n - - spawn user=nobody argv=/bin/true",
		"unix - n n - - spawn flags=R user=nobody argv=/bin/true",
		"unix - y n - - spawn user=nobody argv=/bin/true",
		"unix - n n - - local",
		"unix - - n - - local",
		"unix - - n - - virtual",
		"unix - - n - 1 postlogd",
		"unix - - n - - qmgr",
		"unix - - n - 2 pickup",
		"unix-dgram - - n - - smtpd",
		"unix - - n - 1 postraft_proxymap -n proxymap --standy",
	}
	for daemon := range strings.FieldsSeq("anvil bounce cleanup discard dnsblog flush postscreen scache showq tlsproxy verify") {
		for _, limit := range []string{"-", "0", "1"} {
			entries = append(entries, "unix - - n - "+limit+" "+daemon)
		}
	}
	return entries
}

// A masterService is one of the masterEntries in an instance.
type masterService struct {
	name    string
	entry   string
	program string // has a directory of its own, because master(8) logs the path of a program that fails, and not its service
}

// newMasterInstance returns an instance whose master.cf starts with the masterEntries. A transport table refers to each of them.
func newMasterInstance(t *testing.T) (*kit.Postfix, []masterService) {
	p := kit.NewPostfix(t)
	var services []masterService
	var masterCF, transports strings.Builder
	for i, entry := range masterEntries() {
		const commandColumn = 6
		name := fmt.Sprint("service", i)
		fields := strings.Fields(entry)
		daemon := fields[commandColumn]
		fields[commandColumn] = name + "/" + daemon
		fmt.Fprintln(&masterCF, name, strings.Join(fields, " "))
		fmt.Fprintf(&transports, "%s.test %[1]s:\n", name)

		service := masterService{name: name, entry: entry, program: p.Path("sbin/" + name + "/" + daemon)}
		p.Mkdir("sbin/"+name, "root", 0o755)
		if err := os.Link(p.Path("sbin/"+daemon), service.program); !errors.Is(err, fs.ErrNotExist) {
			kit.Must(t, err)
		}
		services = append(services, service)
	}

	p.Write("master.cf", masterCF.String()+`
pickup   unix n - n 60 1 pickup
cleanup  unix n - n - 0 cleanup
qmgr     unix n - n 300 1 qmgr
bounce   unix - - n - 0 bounce
defer    unix - - n - 0 bounce
retry    unix - - n - - error
postlog  unix-dgram y - n - 1 postlogd
rewrite  unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
tlsmgr   unix - - n - 1 tlsmgr
`)
	table := "lmdb:" + p.Write("transport", transports.String())
	p.Write("main.cf", p.BaseSettings()+"compatibility_level = 3.6\nmyhostname = mx.example.com\nalias_maps =\n"+
		"postscreen_cache_map =\naddress_verify_map =\ntransport_maps = "+table+"\n")
	if out, code := p.Command("postmap", table); code != 0 {
		t.Fatal(out)
	}
	return p, services
}

// start makes master(8) start the daemon of a service. The result waits until that has served a request.
func (s masterService) start(t *testing.T, p *kit.Postfix) (awaitServed func()) {
	// pipe(8) reads its attributes only when it has a message.
	if filepath.Base(s.program) == "pipe" {
		if out, code := kit.Command(t, "\n", kit.PostfixCommand("sendmail"), "-C", p.Config(), "ann@"+s.name+".test"); code != 0 {
			t.Fatal(out)
		}
		return func() { p.AwaitLog("relay="+s.name+",", "status=sent") }
	}

	network := "unix"
	if strings.HasPrefix(s.entry, "unix-dgram") {
		network = "unixgram"
	}
	conn, err := net.DialUnix(network, nil, &net.UnixAddr{Name: p.Path("q/private/" + s.name)})
	kit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	// showq(8) reads no request, and may have answered and closed the connection already.
	if _, err := conn.Write([]byte("\n")); !errors.Is(err, syscall.EPIPE) {
		kit.Must(t, err)
	}
	kit.Must(t, conn.CloseWrite())
	return func() {
		// A daemon that has started closes the connection after this malformed request.
		conn.SetDeadline(time.Now().Add(testkit.Patience))
		if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s is not reported, but does not answer", s.entry)
		}
	}
}

// TestCheck_MasterCF ensures that check reports exactly those entries of master.cf with which the genuine daemon exits.
func TestCheck_MasterCF(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	p, services := newMasterInstance(t)
	report, _ := kit.Command(t, "", kit.Program(t, "postraft"), "check", "--offline", "--config-dir", p.Config())
	p.ReplacePostlogd()
	kit.Must(t, p.TryStart())

	var reported, accepted []masterService
	for i, service := range services {
		awaitServed := service.start(t, p)
		if strings.Contains(report, fmt.Sprintf("master.cf:%d: ", i+1)) {
			reported = append(reported, service)
		} else {
			awaitServed()
			accepted = append(accepted, service)
		}
	}
	for _, service := range reported {
		p.AwaitLog(service.failureLine())
	}
	for _, service := range accepted {
		if strings.Contains(p.Log(), service.failureLine()) {
			t.Errorf("%s is not reported, but its daemon exits", service.entry)
		}
	}
	t.Logf("%d entries fail and %d work", len(reported), len(accepted))
}

// failureLine returns a part of what master(8) logs when the program of the service exits with an error.
func (s masterService) failureLine() string {
	return "process " + s.program + " pid "
}
