package postfix

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAdopt_Site ensures that each address gets the same reply before, on and after postraft. The site has restriction classes,
// alias files, Latin-1 text, names made of parameters, lists over several lines, and options for proxymap in master.cf.
func TestAdopt_Site(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	n, s := newAgent(t), newSink(t)
	p := newPostfix(t, n.Path("run"), s.port)
	mirror := filepath.Join(n.Dir, "lists")
	n.Args = append(n.Args, "--postfix-config", p.Config(), "--mirror", "lists=lmdb:"+mirror)
	p.master.Stock = true
	for name, value := range map[string]string{
		"smtputf8_enable": "no", "default_database_type": "lmdb", "default_process_limit": "1",
		"indexed":              "${default_database_type}:${config_directory}/",
		"shared":               "proxy:$default_database_type:$config_directory/",
		"alias_maps":           "lmdb:$config_directory/aliases, lmdb:" + mirror,
		"local_recipient_maps": "proxy:unix:passwd.byname ${indexed}aliases lmdb:" + mirror,
		"local_transport":      "local", "myorigin": "local.test", "in_flow_delay": "0",
		"virtual_alias_maps":        "\n    ${shared}virtual\n    # a comment\n    proxy:inline:{in@alias.test=box@relay.test}",
		"relay_recipient_maps":      "$default_database_type:$config_directory/recipients",
		"smtpd_restriction_classes": "insiders",
		"insiders":                  "check_sender_access ${indexed}insiders,\n  reject",
		"smtpd_sender_restrictions": "check_sender_access ${indexed}senders,\n  check_recipient_access ${indexed}protected",
		"proxy_read_maps":           "$local_recipient_maps $virtual_alias_maps",
		"proxy_write_maps":          "", "relocated_maps": "",
	} {
		p.settings[name] = value
	}
	p.configure()
	aged(t, filepath.Join(p.Config(), "main.cf"))
	n.Start()
	n.AwaitReady(1)
	n.Must("list box@relay.test\n", "table", "import", "lists", "-")
	testkit.Eventually(t, "mirror", func() error { _, err := os.Stat(mirror); return err })
	c := " -c " + p.Config() + " "
	for file, text := range map[string]string{
		"aliases":    "root: admin@relay.test\npostmaster: root\n\"Help Desk\": root,\n  box@relay.test\n",
		"virtual":    "Info@alias.test box@relay.test\n",
		"recipients": "box@relay.test x\nall@relay.test x\n",
		"senders": "spam.test REJECT geh\xf6rt nicht hierher\nm\xfcll@out.test REJECT\n" +
			"Ä@out.test REJECT upper\nä@out.test REJECT lower\n",
		"protected": "all@relay.test insiders\n", "insiders": "in.test OK\n",
	} {
		path, maker := filepath.Join(p.Config(), file), "postmap"
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if file == "aliases" {
			maker = "postalias"
		}
		p.shell(maker + c + path)
	}
	p.start()
	aged(t, filepath.Join(p.Config(), "main.cf"))
	change := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			aged(t, filepath.Join(p.Config(), "main.cf"))
			p.shell(line)
		}
	}
	p.wantRcpt("a@in.test", "box@relay.test", "250") // no daemon is still starting while main.cf changes
	change("postconf"+c+"-Me 'proxymap/unix=proxymap unix - - n - - proxymap -o { proxy_read_maps = "+
		p.settings["proxy_read_maps"]+" }'", "postconf"+c+"proxy_read_maps=", "postfix"+c+"reload")
	replies := func(when string) (all string) {
		t.Helper()
		for _, from := range []string{"a@in.test", "a@out.test", "a@spam.test", "M\xfcll@out.test", "Ä@out.test", "ä@out.test"} {
			for _, to := range []string{"postmaster@local.test", `"help desk"@local.test`, "list@local.test", "none@local.test",
				"INFO@alias.test", "in@alias.test", "none@alias.test", "box@relay.test", "all@relay.test", "none@relay.test"} {
				reply, err := p.Rcpt(from, to)
				if err != nil || reply[0] == '4' {
					t.Fatalf("%s: %s to %s: %s, %v", when, from, to, reply, err)
				}
				all += fmt.Sprintln(from, to, reply)
			}
		}
		for alias, to := range map[string]string{"postmaster": "admin@relay.test", "list": "box@relay.test"} {
			if _, err := p.Send(alias+"@local.test", when+alias); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "mail for "+alias, func() error {
				got, err := s.Received(when + alias)
				if err == nil && !strings.Contains(fmt.Sprint(got), to) {
					t.Errorf("%s: mail for %s: %v", when, alias, got)
				}
				return err
			})
		}
		return all
	}
	before := replies("before")
	for _, want := range []string{"nicht hierher", "upper", "lower", "a@in.test all@relay.test 250",
		"a@out.test all@relay.test 554"} {
		if !strings.Contains(before, want) {
			t.Fatalf("no %q in\n%s", want, before)
		}
	}
	var plan struct {
		adoptDocument
		Notes []string
	}
	adopt := func(args ...string) {
		t.Helper()
		out := n.Must("", append([]string{"adopt", "--json", "--yes", "--config-dir", p.Config()}, args...)...)
		if err := json.Unmarshal([]byte(out), &plan); err != nil {
			t.Fatalf("%v in %s", err, out)
		}
		change(append(append(plan.FrontEnd, plan.Change...), plan.Reload)...)
	}
	adopt()
	if strings.Count(plan.Verify, "lmdb:") != 7 {
		t.Fatalf("not all tables have moved: %+v", plan)
	}
	p.shell(plan.Verify)
	if during := replies("during"); during != before {
		t.Errorf("on postraft:\n%s\nbefore:\n%s", during, before)
	}
	n.Must("", "put", "aliases", "new", "root,box@relay.test") // postalias puts a blank behind the comma
	n.Must("", "put", "senders", "new.test", "REJECT")

	adopt("--leave")
	n.End(syscall.SIGTERM)
	for _, note := range plan.Notes {
		if _, line, ok := strings.Cut(note, "once the agent has stopped, run: "); ok {
			p.shell(line)
		}
	}
	if info, err := os.Stat(mirror + ".lmdb"); err != nil || info.Sys().(*syscall.Stat_t).Uid != 0 {
		t.Errorf("the mirror is not root's after %q: %v", plan.Notes, err)
	}
	p.shell("postalias" + c + p.Config() + "/aliases " + mirror) // as newaliases does
	if after := replies("after"); after != before {
		t.Errorf("after postraft:\n%s\nbefore:\n%s", after, before)
	}
	p.wantRcpt("a@in.test", "new@local.test", "250")
	p.wantRcpt("a@new.test", "box@relay.test", "554")
	p.quiet("panic:")
}
