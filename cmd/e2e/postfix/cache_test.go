package postfix

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// screened is a Postfix with postscreen in front, whose caches are raft tables.
type screened struct {
	*postfix
	port int
}

// newScreened starts one whose cache entries are soon old, and whose cleanup scans run all the time.
func newScreened(t *testing.T, agent *kit.Agent, s *sink) screened {
	p := screened{newPostfix(t, agent.Path("run"), s.port), testkit.FreePorts(t, 1)}
	for name, value := range map[string]string{
		"postscreen_cache_map":                  "proxy:raft:screen",
		"postscreen_access_list":                "",
		"postscreen_greet_wait":                 "1s",
		"postscreen_greet_ttl":                  "2s",
		"postscreen_cache_retention_time":       "1s",
		"postscreen_cache_cleanup_interval":     "1s",
		"address_verify_map":                    "proxy:raft:verify",
		"address_verify_cache_cleanup_interval": "1s",
		"address_verify_poll_delay":             "1s",
		"smtpd_recipient_restrictions":          "check_recipient_access inline:{probed@relay.test=reject_unverified_recipient}",
		"proxy_write_maps":                      "$postscreen_cache_map $address_verify_map",
	} {
		p.settings[name] = value
	}
	p.master.Extra = fmt.Sprintf("127.0.0.1:%d inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd\n", p.port)
	p.start()
	return p
}

// visit connects to postscreen from an address, and returns whether the client is taken for NEW or OLD.
func (p screened) visit(from string) (string, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 5 * time.Second}
	conn, err := d.Dial("tcp", "127.0.0.1:"+strconv.Itoa(p.port))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(15 * time.Second))
	in := bufio.NewReader(conn)
	for line := "220-"; !strings.HasPrefix(line, "220 "); { // the first lines are a bait
		if line, err = in.ReadString('\n'); err != nil || !strings.HasPrefix(line, "220") {
			return "", fmt.Errorf("greeting %q: %v", line, err)
		}
	}
	if _, err := conn.Write([]byte("QUIT\r\n")); err != nil {
		return "", err
	}
	if _, err := in.ReadString('\n'); err != nil {
		return "", err
	}
	who := fmt.Sprintf(" [%s]:%d", from, conn.LocalAddr().(*net.TCPAddr).Port)
	var age string
	testkit.Eventually(p.t, "line of postscreen", func() error { // postlogd(8) writes it when it comes to that
		log := p.Log()
		for _, age = range []string{"NEW", "OLD"} {
			if strings.Contains(log, "PASS "+age+who) {
				return nil
			}
		}
		return fmt.Errorf("no line PASS%s in the log", who)
	})
	return age, nil
}

// fresh returns until when an entry of postscreen's cache is good.
func fresh(value string) time.Time {
	newest := int64(0)
	for word := range strings.SplitSeq(value, ";") {
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			newest = max(newest, n)
		}
	}
	return time.Unix(newest, 0)
}

// TestSharedCaches ensures that postscreen and verify of two instances at two nodes share a cache: who passed the tests
// of one is known to the other, and an address that one has probed the other does not probe. Cleanup scans of both
// lose no entry that either has refreshed. Without a quorum a write to a cache is answered within its deadline, lookups go
// on, and postscreen lets clients in.
func TestSharedCaches(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	// An election rightly interrupts the cleanup scans, and a busy machine causes one with the default timeout.
	nodes := newClusterWith(t, func(n *kit.Agent) {
		n.Args = append(n.Args, "--heartbeat-timeout", (testkit.Busy * 500 * time.Millisecond).String())
	})
	// A machine that is busy with other tests may take longer than a cache has on its own.
	nodes[2].Must("", "table", "create", "screen", "--expire-after", "37d", "--max-entries", "1000", "--write-deadline", "3s")
	nodes[0].Must("", "table", "create", "verify", "--expire-after", "31d", "--write-deadline", "3s")
	nodes[0].Must(recipientsSource+"probed@relay.test x\n", "table", "import", "recipients", "-")
	for _, table := range []string{"virtual", "senders", "relocated"} {
		nodes[0].Must("", "table", "create", table)
	}
	s := newSink(t)
	hosts := []screened{newScreened(t, nodes[0], s), newScreened(t, nodes[1], s)}
	a, b := hosts[0], hosts[1]

	var working sync.WaitGroup
	defer working.Wait()
	working.Go(func() { // verify
		testkit.Eventually(t, "verified recipient", func() error {
			reply, err := a.Rcpt("a@sender.test", "probed@relay.test")
			if err == nil && !strings.HasPrefix(reply, "250") {
				err = fmt.Errorf("reply %q", reply)
			}
			return err
		})
		testkit.Eventually(t, "verified recipient at the other node", func() error {
			if out, status := nodes[1].Command("", "get", "verify", "probed@relay.test"); status != 0 || !strings.HasPrefix(out, "0:") {
				return fmt.Errorf("%q", out)
			}
			return nil
		})
		b.wantRcpt("a@sender.test", "probed@relay.test", "250")
		if log := b.Log(); strings.Contains(log, "to=<probed@relay.test>") {
			t.Error("the second instance has probed the address too")
		}
	})

	// A client that passed at one is known to the other, whichever comes first. On a busy machine it may come there so late that its
	// entry is gone, and tries again.
	for i, first := range hosts {
		from := fmt.Sprintf("127.0.1.%d", i+1)
		working.Go(func() {
			if age, err := first.visit(from); age != "NEW" || err != nil {
				t.Errorf("%s is %q at the first, %v", from, age, err)
			}
			testkit.Eventually(t, from+" is known to the second", func() error {
				if age, err := hosts[1-i].visit(from); age != "OLD" || err != nil {
					_, again := first.visit(from)
					return fmt.Errorf("it is %q, %v, %v", age, err, again)
				}
				return nil
			})
		})
	}

	// Clients come back when their entries have just become old, to either instance.
	visiting, stop := context.WithCancel(t.Context())
	defer stop()
	var addresses []string
	for i := range 12 {
		from := fmt.Sprintf("127.0.2.%d", i+1)
		addresses = append(addresses, from)
		working.Go(func() {
			for round := i; visiting.Err() == nil; round++ {
				if _, err := hosts[round%2].visit(from); err != nil {
					t.Errorf("%s: %v", from, err)
					return
				}
				time.Sleep(2800*time.Millisecond + time.Duration(round*137%600)*time.Millisecond)
			}
		})
	}
	var refreshed [2]atomic.Int64
	for i, host := range hosts {
		working.Go(func() {
			c := host.Proxymap("proxywrite")
			defer c.Close()
			last := map[string]string{}
			for visiting.Err() == nil {
				for _, from := range addresses {
					asked := time.Now()
					status, value, err := c.Lookup("raft:screen", from)
					switch {
					case err != nil || status == kit.StatusRetry:
						t.Errorf("lookup at host %d: %s %v", i, status, err)
						return
					case status == kit.StatusOK && value != last[from]:
						last[from] = value
						refreshed[i].Add(1)
					case status == kit.StatusNoKey && last[from] != "" && time.Now().Before(fresh(last[from])):
						t.Errorf("host %d has lost %s, which was good until %v, at %v", i, from, fresh(last[from]), asked)
						delete(last, from)
					}
				}
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	testkit.Eventually(t, "each host sees all entries written twice", func() error {
		if a, b := refreshed[0].Load(), refreshed[1].Load(); min(a, b) < 24 {
			return fmt.Errorf("%d and %d times", a, b)
		}
		return nil
	})
	stop()
	working.Wait()
	for _, host := range hosts {
		host.AwaitLog("postscreen", "cache proxy:raft:screen full cleanup: retained=")
		host.AwaitLog("verify", "cache proxy:raft:verify full cleanup: retained=")
		host.quiet("panic:", "fatal:", "throttling", "cache cleanup scan terminated due to error", "watchdog")
	}
	if dropped := strings.Count(a.Log()+b.Log(), "full cleanup") - strings.Count(a.Log()+b.Log(), "dropped=0 "); dropped == 0 {
		t.Error("no scan has deleted anything")
	}
	if t.Failed() {
		return
	}

	// Quorum is lost. One table has the default deadline of a cache, and the other that of ordinary tables.
	nodes[0].Must("", "table", "set", "screen", "--write-deadline", "off")
	nodes[0].Must("", "table", "set", "verify", "--write-deadline", "5s")
	for _, n := range nodes[1:] {
		n.End(syscall.SIGKILL)
	}
	refusedCh := make(chan string, 2)
	for table, updates := range map[string]int{"raft:verify": 1, "raft:screen": 20} {
		working.Go(func() {
			w := a.Proxymap("proxywrite")
			defer w.Close()
			for range updates {
				if status, err := w.Update(table, "x", "0;0;0;0;0"); status != kit.StatusRetry || err != nil {
					t.Errorf("update of %s without a quorum: %s, %v", table, status, err)
				}
			}
			refusedCh <- table
		})
	}
	if first := <-refusedCh; first != "raft:screen" {
		t.Error("the updates of a cache have waited longer than one with a deadline of 5 s")
	}
	if age, err := a.visit("127.0.3.1"); age != "NEW" || err != nil {
		t.Errorf("a client without a quorum: %s, %v", age, err)
	}
	a.quiet("panic:", "fatal:", "throttling", "watchdog")
}

// TestPostscreen_NoMajority ensures that postscreen greets all clients while its cache takes no updates, whether one new client a
// second comes or 30 of them. It is a single process, which waits for each update.
func TestPostscreen_NoMajority(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	nodes := newCluster(t)
	p := newScreened(t, nodes[0], newSink(t)) // Postfix's proxywrite makes the tables
	if age, err := p.visit("127.0.4.1"); age != "NEW" || err != nil {
		t.Fatalf("the first client: %s, %v", age, err)
	}
	for _, n := range nodes[1:] {
		n.End(syscall.SIGKILL)
	}
	var visits sync.WaitGroup
	client := 1
	arrive := func(count int, every time.Duration) {
		for range count {
			client++
			from := fmt.Sprintf("127.0.4.%d", client)
			visits.Go(func() {
				if age, err := p.visit(from); age != "NEW" || err != nil {
					t.Errorf("%s: %s, %v", from, age, err)
				}
			})
			time.Sleep(every)
		}
	}
	arrive(5, time.Second)
	arrive(150, time.Second/30)
	visits.Wait()
	p.quiet("panic:", "fatal:", "throttling", "watchdog")
}
