package postfix

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"net/textproto"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/ops/api"
	apiclient "postraft/ops/client"
	"postraft/ops/route"
)

// TestRoute_LikePostfix ensures that route foretells the reply, the final recipients and their transports of real mail, with
// random configurations. ROUTE_SEED chooses other ones.
func TestRoute_LikePostfix(t *testing.T) {
	needPostfix(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("ROUTE_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	n := newCluster(t)[0]
	p := newPostfix(t, n.runDir(), freePort(t))
	for _, name := range []string{"t1", "t2", "t3"} {
		p.master.Extra += name + " unix - - n - 1 discard -o syslog_name=" + name + "\n"
	}
	maps.Copy(p.settings, map[string]string{"smtpd_authorized_xclient_hosts": "127.0.0.1", "in_flow_delay": "0",
		"notify_classes": "", "smtpd_error_sleep_time": "0",
		"minimal_backoff_time": "1h", "maximal_backoff_time": "1h", "enable_long_queue_ids": "yes"})
	p.start()
	sites, mails := testkit.Size(4, 20), testkit.Size(50, 100)
	seen := map[string]int{}
	for i := range sites {
		s := &randomSite{Rand: rand.New(rand.NewPCG(seed, uint64(i))), p: p, n: n, prefix: fmt.Sprintf("s%d.", i)}
		p.control("stop") // after a reload, daemons with the old settings may still answer
		s.configure()
		p.startAgain()
		if s.compare(mails, seen); t.Failed() {
			mainCF, _ := os.ReadFile(filepath.Join(p.config(), "main.cf"))
			t.Fatalf("seed %d, site %d, smtpd%s:\n%s\n%s", seed, i, p.master.SMTPOpts, mainCF, strings.Join(s.tables, "\n"))
		}
	}
	t.Logf("%d mails: %v", sites*mails, seen)
	for _, what := range []string{"accepted", "rejected", "deferred", "several recipients", "virtual_alias_maps", "transport_maps",
		"smtpd_recipient_restrictions"} {
		if seen[what] < sites*mails/40 {
			t.Errorf("only %d of %d mails have: %s", seen[what], sites*mails, what)
		}
	}
}

// startAgain starts a stopped instance with its new settings, without the slow checks of postfix(1).
func (p *postfix) startAgain() {
	p.configure()
	old := time.Now().Add(-time.Minute) // Postfix waits for a file that has just been written
	files, _ := filepath.Glob(filepath.Join(p.dir, "s*.*"))
	for _, file := range append(files, filepath.Join(p.config(), "main.cf")) {
		if err := os.Chtimes(file, old, old); err != nil {
			p.t.Fatal(err)
		}
	}
	if out, status := command(p.t, "", filepath.Join(p.dir, "sbin/master"), "-c", p.config(), "-w"); status != 0 {
		p.t.Fatalf("master: exit status %d: %s", status, out)
	}
}

// compare sends n mails and asks the agent about each. It counts in seen what the mails have met.
func (s *randomSite) compare(n int, seen map[string]int) {
	t, queued := s.p.t, map[string]route.Result{}
	client := apiclient.New(filepath.Join(s.n.runDir(), api.AdminSocket), time.Minute)
	for range n {
		m := s.mail()
		reply, id := s.p.submit(m)
		r, err := client.Route(t.Context(), m)
		outcome := map[byte]route.Outcome{'2': route.Accepted, '4': route.Deferred, '5': route.Rejected}[reply[0]]
		if err != nil || r.Outcome != outcome || r.Reply != reply || r.Unless != nil {
			t.Errorf("%+v: Postfix says %q; route: %v\n%s", m, reply, err, s.told(m))
			return
		}
		if id != "" {
			queued[id] = r
		}
		if seen[string(outcome)]++; seen[string(outcome)] == 1 {
			s.sameByCommand(m, r)
		}
		met := map[string]bool{"several recipients": len(r.Recipients) > 1}
		for _, step := range r.Steps {
			met[step.Parameter] = met[step.Parameter] || step.Found || strings.HasSuffix(step.Parameter, "_limit")
		}
		for what, yes := range met {
			if yes {
				seen[what]++
			}
		}
	}
	delivered := s.p.deliveries()
	for id, r := range queued {
		var want []string
		for _, to := range r.Recipients {
			want = append(want, strings.ToLower(to.Address+" "+statusInNexthop.ReplaceAllString(to.Transport, ":")))
		}
		if slices.Sort(want); strings.Contains(r.Summary, "hold queue") {
			want = []string{"hold"}
		}
		if got := slices.Compact(slices.Sorted(slices.Values(delivered[id]))); !slices.Equal(got, want) {
			t.Errorf("%s for %s: Postfix delivers to %q, route says %q\n%+v", id, r.Address, got, want, r.Steps)
			return
		}
	}
}

func (s *randomSite) told(m route.Mail) string {
	out, _ := s.n.run("", "route", "<"+m.To+">", "--from", m.From, "--client", m.Client)
	return out
}

// sameByCommand checks the JSON, the text and the exit status of the command.
func (s *randomSite) sameByCommand(m route.Mail, want route.Result) {
	out, status := s.n.run("", "route", "<"+m.To+">", "--from", m.From, "--client", m.Client, "--json")
	var got route.Result
	if json.Unmarshal([]byte(out), &got) != nil || got.Reply != want.Reply || !slices.Equal(got.Recipients, want.Recipients) ||
		status != map[route.Outcome]int{route.Accepted: 0, route.Rejected: 1, route.Deferred: 75}[want.Outcome] {
		s.p.t.Errorf("%+v: exit status %d, %s; want %+v", m, status, out, want)
	}
	if text := s.told(m); !strings.Contains(text, string(want.Outcome)+": "+want.Summary) {
		s.p.t.Errorf("%+v: the text lacks the outcome:\n%s", m, text)
	}
}

// submit sends a mail. It returns the first refusal, or else the reply to RCPT TO and the queue ID.
func (p *postfix) submit(m route.Mail) (reply, id string) {
	conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", p.smtp))
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	c := textproto.NewConn(conn)
	c.ReadResponse(0) // this greeting is for 127.0.0.1; XCLIENT gets another
	name, ip, _ := strings.Cut(strings.TrimSuffix(m.Client, "]"), "[")
	for _, line := range []string{"XCLIENT NAME=" + name + " ADDR=" + ip, "EHLO client.test",
		"MAIL FROM:<" + route.Bare(m.From) + "> SMTPUTF8", "RCPT TO:<" + m.To + "> NOTIFY=NEVER", "DATA", "Subject: x\r\n\r\nx\r\n."} {
		if installed().built != "" {
			line = strings.TrimSuffix(line, " SMTPUTF8")
		}
		c.PrintfLine("%s", line)
		code, text, err := c.ReadResponse(0)
		if err != nil {
			p.t.Fatalf("%s: %v", line, err)
		}
		if code >= 400 {
			return fmt.Sprint(code, " ", text), ""
		} else if strings.HasPrefix(line, "RCPT") {
			reply = fmt.Sprint(code, " ", text)
		}
		_, id, _ = strings.Cut(text, "queued as ")
	}
	return reply, id
}

var (
	// discard(8) and error(8) log their next hop as the reason, without a status code at its start.
	deliveryLine    = regexp.MustCompile(`(?m) (\w+)/(\w+)\[\d+\]: (\w+): to=<(.*?)>.* status=(\w+) \((.*)\)$`)
	statusInNexthop = regexp.MustCompile(`:\d\.\d\.\d `)
)

// deliveries waits until the queue rests. It returns "address transport:nexthop" of each delivery, or "hold", by queue ID.
func (p *postfix) deliveries() map[string][]string {
	queue := func(name string) (ids []string) {
		filepath.WalkDir(filepath.Join(p.dir, "q", name), func(_ string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				ids = append(ids, d.Name())
			}
			return nil
		})
		return ids
	}
	within(p.t, 20*time.Second, "an empty queue", func() error {
		if ids := append(queue("incoming"), queue("active")...); len(ids) > 0 {
			return fmt.Errorf("it has %s", ids)
		}
		return nil
	})
	marker := fmt.Sprintf("end%d.test", len(p.log())) // postlogd(8) writes lines in the order in which they come
	p.dialog("XCLIENT NAME="+marker, "QUIT")
	p.logged(marker)
	all := map[string][]string{}
	for _, id := range queue("hold") {
		all[id] = []string{"hold"}
	}
	for _, m := range deliveryLine.FindAllStringSubmatch(p.log(), -1) {
		transport, daemon, id, to, status, nexthop := m[1], m[2], m[3], m[4], m[5], m[6]
		if status == "deferred" {
			transport = "retry"
		} else if transport == "postfix" {
			transport = daemon
		}
		all[id] = append(all[id], strings.ToLower(to+" "+transport+":"+nexthop))
	}
	return all
}
