package postfix

// The tests in this file check what the front end writes to the mail log of a real Postfix.
//
// The "front end" is the program postraft_proxymap, which master(8) starts in place of proxymap(8). It passes lookups to the agent, and
// forwards tables of other types, such as unix:passwd.byname, to Postfix's own proxymap(8). With -v, it logs one line for each request:
//
//	postraft_proxymap[4711]: lookup table=raft:virtual key="alias@alias.test" status=OK

import (
	"errors"
	"fmt"
	"log/syslog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A frontEndService is a line of master.cf that runs the front end.
type frontEndService struct {
	name    string
	chroot  string // the chroot column, "y" or "n"
	options string // in addition to the options that select the agent of the fixture
}

// addFrontEnds adds services to the master.cf of a fixture that has not started yet.
func (f *fixture) addFrontEnds(services ...frontEndService) {
	for _, service := range services {
		command := "postraft_proxymap" + f.master.Options + " " + service.options
		f.master.Extra += fmt.Sprintf("%s unix - - %s - 1 %s\n", service.name, service.chroot, command)
	}
}

// TestFrontEnd_Verbose ensures that -v logs the table, key and status of each request of its own service, and never a value. Once the agent
// is down, requests are still logged, and the front end says that it now runs outside its chroot jail.
func TestFrontEnd_Verbose(t *testing.T) {
	f := newFixture(t, func(f *fixture) {
		f.agent.put("virtual", "other@alias.test", "a-secret@relay.test")
		f.master.Stock = true // This omits the usual front ends. The later lines below override Postfix's own two services.
		f.addFrontEnds(
			frontEndService{name: "proxymap", chroot: "y", options: "-v --passthrough proxymap-local"},
			frontEndService{name: "proxywrite", chroot: "n"})
		f.master.Extra += "proxymap-local unix - - n - - proxymap -n proxymap"
	})

	// The service proxywrite has no -v, so this key must not appear in the log.
	writer := f.Proxymap("proxywrite")
	defer writer.Close()
	if status, err := writer.Update("raft:virtual", "unlogged@alias.test", "box@relay.test"); err != nil || status != kit.StatusOK {
		t.Fatalf("update: status %s, %v", status, err)
	}

	f.wantRcpt("a@sender.test", "alias@alias.test", "250")
	f.wantRcpt("a@sender.test", "nobody@alias.test", "550")
	f.postmap("-q", "other@alias.test", "raft:virtual")
	f.postmap("-q", "root", "unix:passwd.byname")
	f.postmap("-q", "one\ntwo", "raft:virtual")
	f.AwaitLog("postraft_proxymap[", "]: open table=raft:virtual status=OK")
	f.AwaitLog(`]: lookup table=raft:virtual key="alias@alias.test" status=OK`)
	f.AwaitLog(`]: lookup table=raft:virtual key="other@alias.test" status=OK`)
	f.AwaitLog(`]: lookup table=raft:virtual key="nobody@alias.test" status=NOKEY`)
	f.AwaitLog(`]: lookup table=unix:passwd.byname key="root" status=OK`)
	f.AwaitLog(`]: lookup table=raft:virtual key="one\ntwo" status=NOKEY`)
	forbiddenInLog := []string{
		"a-secret",    // a value of a raft table
		"root:x:",     // a value of a forwarded table
		"unlogged",    // the key of the service without -v
		"chroot jail", // a warning that applies only while the agent is down
		"option -v",   // a warning that the agent does not report requests
	}
	f.quiet(forbiddenInLog...)

	f.agent.stop()
	reader := f.Proxymap("proxymap")
	defer reader.Close()
	if _, _, err := reader.Lookup("raft:virtual", "later@alias.test"); err != nil {
		t.Fatal(err)
	}
	f.AwaitLog(`]: lookup table=raft:virtual key="later@alias.test" status=RETRY`)
	f.AwaitLog("]: running outside the chroot jail")
}

// TestFrontEnd_VerboseStalledLog ensures that a stalled log blocks no lookup. Once the log continues, it must have the warning that arose
// during the stall, and each request must be either logged or counted as dropped.
func TestFrontEnd_VerboseStalledLog(t *testing.T) {
	const (
		floodLookups = 8000 // Their lines take 8 MB, which is more than the queue of the front end holds.

		// The other requests are the lookup before the stall, the forwarded lookup, and the refused update.
		allRequests = floodLookups + 3
	)
	var stall sync.Mutex // The log reads no line while the test holds this mutex.
	var log syncLog
	f := newFixture(t, func(f *fixture) {
		f.master.Options += " -v"
		f.master.HidePostlog = true // The test listens on the socket of postlogd(8) in its place.
		kit.ServeLog(t, f.Path("q/public/postlog"), func(line string) {
			stall.Lock()
			defer stall.Unlock()
			log.add(line)
		})
	})
	client := f.Proxymap("proxymap")
	defer client.Close()
	wantLookup := func(table, key, want string) {
		t.Helper()
		if status, _, err := client.Lookup(table, key); err != nil || status != want {
			t.Fatalf("lookup in %s: status %s, %v; want %s", table, status, err, want)
		}
	}
	wantLookup("raft:virtual", "alias@alias.test", kit.StatusOK)

	stall.Lock()
	resume := sync.OnceFunc(stall.Unlock)
	defer resume()
	key := strings.Repeat("\x01", 255) // It takes 1,020 bytes in the log.
	for range floodLookups {
		wantLookup("raft:virtual", key, kit.StatusNoKey)
	}
	wantLookup("unix:passwd.byname", "root", kit.StatusOK)
	if status, err := client.Update("raft:virtual", "key", "value"); err != nil || status != kit.StatusDeny {
		t.Fatalf("update at the read-only service: status %s, %v", status, err)
	}
	resume()

	testkit.Eventually(t, "the log catches up", func() error {
		text := log.String()
		if !strings.Contains(text, "warning: refusing raft:virtual update") {
			return errors.New("the warning is missing")
		}
		written := strings.Count(text, " status=")
		dropped := countDroppedRequests(text)
		if dropped == 0 || written+dropped != allRequests {
			return fmt.Errorf("%d requests were written, and %d dropped", written, dropped)
		}
		return nil
	})
}

var droppedRequests = regexp.MustCompile(`\]: (\d+) request lines were dropped`)

// countDroppedRequests adds up the numbers in all lines that report dropped requests.
func countDroppedRequests(log string) int {
	total := 0
	for _, match := range droppedRequests.FindAllStringSubmatch(log, -1) {
		count, _ := strconv.Atoi(match[1])
		total += count
	}
	return total
}

// TestFrontEnd_SyslogFacility ensures that the front end logs to the facility of main.cf or of its option -o, also from a chroot.
func TestFrontEnd_SyslogFacility(t *testing.T) {
	var log syncLog
	f := newFixture(t, func(f *fixture) {
		f.Thread = newThreadWithSyslog(t, log.add)
		f.settings["maillog_file"] = ""
		f.settings["site_facility"] = "local3"
		f.settings["syslog_facility"] = "$site_facility"
		f.master.Chroot = "y"
		f.addFrontEnds(
			frontEndService{name: "other", chroot: "n", options: "-o syslog_facility=daemon"},
			frontEndService{name: "mistyped", chroot: "n", options: "-o syslog_facility=local9"},
			frontEndService{name: "unstartable", chroot: "n", options: "--no-such-option"})
	})

	// Each service refuses a table that is named after it, and logs the name in a warning.
	for _, service := range []string{"proxymap", "other", "mistyped"} {
		client := f.Proxymap(service)
		defer client.Close()
		if status, _, err := client.Lookup("raft:of-"+service, "key"); err != nil || status != kit.StatusDeny {
			t.Fatalf("lookup at %s: status %s, %v", service, status, err)
		}
	}
	connectOnce(t, f.Path("q/private/unstartable"))

	for text, priority := range map[string]syslog.Priority{
		"postfix/master":                   syslog.LOG_LOCAL3 | syslog.LOG_INFO,
		"raft:of-proxymap":                 syslog.LOG_LOCAL3 | syslog.LOG_WARNING,
		"raft:of-other":                    syslog.LOG_DAEMON | syslog.LOG_WARNING,
		`unknown syslog_facility "local9"`: syslog.LOG_MAIL | syslog.LOG_WARNING,
		"no-such-option":                   syslog.LOG_MAIL | syslog.LOG_CRIT,
	} {
		line := regexp.MustCompile(fmt.Sprintf("(?m)^<%d>.*%s", priority, regexp.QuoteMeta(text)))
		testkit.Eventually(t, "a line of syslog", func() error {
			if !line.MatchString(log.String()) {
				return fmt.Errorf("no %s in:\n%s", line, log.String())
			}
			return nil
		})
	}
}

// TestFrontEnd_SyslogName ensures that the front end expands syslog_name as Postfix's daemons do, and that it still answers if it cannot.
func TestFrontEnd_SyslogName(t *testing.T) {
	f := newFixture(t, func(f *fixture) {
		f.settings["mail_name"] = "relay"
		f.addFrontEnds(
			frontEndService{name: "expanded", chroot: "n", options: "-o syslog_name=$mail_name/$service_name"},
			frontEndService{name: "recursive", chroot: "n", options: "-o syslog_name=$syslog_name/other"})
	})
	for service, tag := range map[string]string{"expanded": "relay/expanded", "recursive": "postfix"} {
		client := f.Proxymap(service)
		defer client.Close()
		if status, _, err := client.Lookup("raft:of-"+service, "key"); err != nil || status != kit.StatusDeny {
			t.Fatalf("lookup at %s: status %s, %v", service, status, err)
		}
		f.AwaitLog(" "+tag+"/postraft_proxymap[", "raft:of-"+service)
	}
}

// connectOnce makes master(8) start a process of the service at a socket.
func connectOnce(t *testing.T, socket string) {
	conn, err := net.Dial("unix", socket)
	kit.Must(t, err)
	conn.Close()
}

// newThreadWithSyslog returns a thread whose processes see a /dev of their own, in which /dev/log leads to handle.
func newThreadWithSyslog(t *testing.T, handle func(line string)) *kit.Thread {
	dev := kit.ShortDir(t)
	kit.ServeLog(t, filepath.Join(dev, "log"), handle)
	thread := kit.NewThread()
	t.Cleanup(thread.Close)
	if err := thread.Do(func() error { return unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS) }); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	mount := func(source, target string, flags uintptr) {
		kit.Must(t, thread.Do(func() error { return unix.Mount(source, target, "", flags, "") }))
	}
	mount("", "/", unix.MS_PRIVATE|unix.MS_REC)
	for _, device := range []string{"null", "urandom"} {
		kit.Must(t, os.WriteFile(filepath.Join(dev, device), nil, 0o644))
		mount(filepath.Join("/dev", device), filepath.Join(dev, device), unix.MS_BIND)
	}
	kit.Must(t, os.Mkdir(filepath.Join(dev, "shm"), 0o755)) // The temporary directory of the tests may be there.
	mount("/dev/shm", filepath.Join(dev, "shm"), unix.MS_BIND|unix.MS_REC)
	mount(dev, "/dev", unix.MS_BIND|unix.MS_REC)
	return thread
}

// A syncLog collects lines. It is safe for concurrent use.
type syncLog struct {
	mu   sync.Mutex
	text strings.Builder // guarded by mu
}

func (l *syncLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.WriteString(line + "\n")
}

func (l *syncLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
