package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestMail_PatternTables ensures that a genuine Postfix is told that the keys of rules are patterns, finds what
// they say on every node, may not update them, and obeys them in a session.
func TestMail_PatternTables(t *testing.T) {
	t.Parallel()
	nodes, p, _ := newMailHost(t, func(p *postfix) {
		p.settings["smtpd_client_restrictions"] = "check_client_access proxy:raft:nets"
		p.settings["smtpd_sender_restrictions"] = "check_sender_access proxy:raft:rules, check_sender_access proxy:raft:senders"
		p.settings["proxy_read_maps"] = "$virtual_alias_maps $relay_recipient_maps $relocated_maps proxy:unix:passwd.byname " +
			"proxy:raft:senders proxy:raft:nets proxy:raft:rules proxy:raft:posix $header_checks $transport_maps"
		p.master.Wrapper = "postraft-proxymap" // the former name works, with a warning
		if err := os.Symlink("postraft_proxymap", filepath.Join(p.Dir, "sbin", p.master.Wrapper)); err != nil {
			t.Fatal(err)
		}
		p.settings["header_size_limit"] = "2000000"
		p.settings["header_checks"] = "proxy:raft:routes"
		p.settings["transport_maps"] = "proxy:raft:routes proxy:regexp:" + filepath.Join(p.Dir, "routes")
		p.settings["mime_header_checks"] = "proxy:regexp:" + filepath.Join(p.Dir, "routes")
		if err := os.WriteFile(filepath.Join(p.Dir, "routes"), []byte("/^(stock)@/ error:5.1.6 $1\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		p.settings["proxy_write_maps"] += " proxy:raft:nets"
	})
	nodes[0].Must("if 127.0.0.0/8\n!127.0.0.1 REJECT local\n127.0.0.0/8 DUNNO\nendif\n::/0 six\n", "table", "import", "nets",
		"-", "--type", "cidr")
	nodes[1].Must("/^(?!ok)(\\w+)-bulk@/ 554 5.7.1 no bulk from $1\n", "table", "import", "rules", "-", "--type", "pcre")
	nodes[2].Must("/^(.*)@(.*)\\.test$/ <$2:$1>\n", "table", "import", "posix", "-", "--type", "regexp")
	nodes[0].Must("/^(raft)@/ error:5.1.6 $1\n", "table", "import", "routes", "-", "--type", "regexp")
	lookup := func(table, key, want string, wantStatus int) {
		t.Helper()
		testkit.Eventually(t, "postmap -q "+key+" "+table, func() error {
			if out, status := p.postmap("-q", key, "raft:"+table); out != want || status != wantStatus {
				return fmt.Errorf("%q, exit status %d; want %q, %d", out, status, want, wantStatus)
			}
			return nil
		})
	}
	lookup("posix", "Some.Body@Sub.TEST", "<Sub:Some.Body>\n", 0) // with the case of the key
	lookup("nets", "127.0.0.9", "REJECT local\n", 0)
	lookup("nets", "127.0.0.1", "DUNNO\n", 0)
	lookup("nets", "fe80::1", "six\n", 0)
	lookup("nets", "10.0.0.1", "", 1)
	lookup("rules", "ok-bulk@x.test", "", 1)

	p.wantRcpt("Sales-Bulk@sender.test", "box@relay.test", "554 5.7.1")
	p.wantRcpt("a@sender.test", "box@relay.test", "250")

	routed := "250" // since 3.11, proxymap(8) skips the rules with $number in transport_maps
	if kit.PostfixIsBefore(t, 3, 11) {
		routed = "550 5.1.6"
	}
	p.wantRcpt("a@sender.test", "stock@far.test", routed)
	p.wantRcpt("a@sender.test", "raft@far.test", routed)

	for _, header := range []string{"Subject", "Content-Description"} { // for a raft table, and for the stock service
		for lines, want := range map[int]string{500: "250", 1500: "451"} {
			text := header + ":" + strings.Repeat(" "+strings.Repeat("x", 990)+"\r\n", lines) + "\r\n."
			replies, err := kit.Dialog(p.SMTP, "MAIL FROM:<a@sender.test>", "RCPT TO:<box@relay.test>", "DATA", text)
			if err != nil || !strings.HasPrefix(replies[len(replies)-1], want) {
				t.Errorf("%s of %d lines: %q, %.200v, want %s", header, lines, replies, err, want)
			}
		}
	}

	if out, status := p.postmap("-d", "127.0.0.1", "raft:nets"); status == 0 {
		t.Errorf("postmap -d: %q, exit status %d", out, status)
	}
	c := p.Proxymap("proxymap")
	defer c.Close()
	reply, err := c.Ask("request", "open", "table", "raft:nets", "flags", "0")
	if err != nil || fmt.Sprint(reply) != "[0 32]" {
		t.Errorf("open: %q, %v, want the flag PATTERN", reply, err)
	}
	if out := nodes[2].Must("", "get", "--explain", "nets", "127.9.9.9"); !strings.Contains(out, "line 2: !127.0.0.1 REJECT local") {
		t.Errorf("explain: %s", out)
	}
	if out := nodes[0].Must("", "status"); strings.Count(out, p.Config()+"/master.cf has postraft-proxymap: replace") != 1 {
		t.Errorf("status: %s", out)
	}
	nodes[0].End(syscall.SIGTERM)
	without := p.Proxymap("proxymap")
	defer without.Close()
	reply, err = without.Ask("request", "open", "table", "raft:nets", "flags", "0")
	if err != nil || fmt.Sprint(reply) != "[0 32]" {
		t.Errorf("open without an agent: %q, %v, want the flag PATTERN", reply, err)
	}
	p.quiet("panic:", "throttling")
}
