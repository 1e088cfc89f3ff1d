package postfix

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// quotedCommand matches the command that a warning names, and captures its arguments.
var quotedCommand = regexp.MustCompile(`"postraft (adopt [^"]*)"`)

// followWarning waits until status and check report a text, runs the command that they name, and expects them to be quiet.
func (r *relay) followWarning(text string) {
	r.t.Helper()
	var command []string
	testkit.Within(r.t, testkit.LongPatience, "the warning", func() error {
		out, _ := r.Agent.Command("", "status")
		command = quotedCommand.FindStringSubmatch(out)
		if command == nil || !strings.Contains(out, text) {
			return fmt.Errorf("status says: %s", out)
		}
		return nil
	})
	problems, _ := r.Agent.Command("", "check")
	wantAll(r.t, problems, "on n1, ", text, command[0])
	r.t.Log(r.Agent.Must("yes\n", strings.Fields(command[1])...))
	r.wantNoRepair()
}

func (r *relay) wantNoRepair() {
	r.t.Helper()
	if out, _ := r.Agent.Command("", "status"); quotedCommand.MatchString(out) {
		r.t.Fatalf("status says: %s", out)
	}
}

// saveTemplates returns a function that puts the present version of main.cf or master.cf back, as configuration management does.
func (r *relay) saveTemplates() (deploy func(names ...string)) {
	templates := map[string]string{"main.cf": r.Read("main.cf"), "master.cf": r.Read("master.cf")}
	return func(names ...string) {
		for _, name := range names {
			r.write(r.File(name), templates[name])
		}
	}
}

func (r *relay) wantFiles(want string) {
	r.t.Helper()
	if got := r.files(); got != want {
		r.t.Fatalf("the configuration is\n%s\nwant\n%s", got, want)
	}
}

func (r *relay) remove(path string) {
	r.t.Helper()
	if err := os.Remove(path); err != nil {
		r.t.Fatal(err)
	}
}

// newManagedRelay returns a stopped relay whose files are written by hand, and deployed from templates.
func newManagedRelay(t *testing.T) *relay {
	r := newRelay(t, map[string]string{
		"virtual_alias_maps":   "proxy:lmdb:$config_directory/virtual",
		"alias_maps":           "lmdb:$config_directory/aliases",
		"local_recipient_maps": "$alias_maps",
		"relocated_maps":       "lmdb:$config_directory/own",
		"debug_peer_list":      "$config_directory/peers",
	}, map[string]string{
		"lmdb:virtual": "info@alias.test box@relay.test\ngone@alias.test box@relay.test\n",
		"lmdb:aliases": "ops: box@relay.test\n",
		"lmdb:own":     "moved@relay.test elsewhere\n",
		"cidr:clients": "192.0.2.0/24 REJECT\n",
		"list:peers":   "192.0.2.1\n",
	})
	explicitDefault, _ := kit.Command(t, "", kit.PostfixCommand("postconf"), "-d", "proxy_read_maps")
	r.write(r.File("main.cf"), "# This file is managed by Puppet.\n"+r.Read("main.cf")+explicitDefault+
		"smtpd_data_restrictions =\n  # spammers\n  check_client_access cidr:$config_directory/clients,\n  permit")
	r.write(r.File("master.cf"), strings.TrimSpace(r.Read("master.cf")))
	return r
}

// TestAdoptRepair ensures that the command in a warning undoes what templates and old habits have done, without losing an entry, and
// that the way back needs no agent and restores every byte.
func TestAdoptRepair(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	before := r.files()
	deploy := r.saveTemplates()
	r.apply("", "--yes --prefix mx_ --except relocated_maps", 0, "managed by Puppet", "peers in debug_peer_list",
		"\n  # spammers\n  check_client_access proxy:raft:mx_clients,\n  permit\n")
	migrated := r.files()
	r.Agent.Must("", "put", "mx_virtual", "new@alias.test", "box@relay.test")
	r.Agent.Must("", "delete", "mx_virtual", "gone@alias.test")
	r.Agent.Must("", "put", "mx_clients", "198.51.100.7", "REJECT", "--expires", "1h")
	r.Agent.Must("", "put", "mx_clients", "198.51.100.8", "REJECT")

	deploy("main.cf", "master.cf")
	r.remove(r.File("aliases"))
	r.write(r.File("virtual"), r.Read("virtual")+"habit@alias.test box@relay.test\n")
	r.write(r.File("clients"), r.Read("clients")+"203.0.113.0/24 REJECT\n")
	wantAll(t, r.Agent.Must("", "adopt", "--lines", "template", "--config-dir", r.Config()),
		"\nvirtual_alias_maps = proxy:raft:mx_virtual\n", "\nproxymap-local ")
	r.followWarning("lost the front end")
	r.wantFiles(migrated)
	if out, code := r.Agent.Command("", "get", "mx_virtual", "habit@alias.test"); code != 1 {
		t.Errorf("a command with --yes has changed the table: %s", out)
	}
	r.postmapVirtual()
	wantAll(t, r.Agent.Must("", "merge"), "habit@alias.test", "203.0.113.0/24")
	r.wantNoRepair()
	r.apply("", "", 0, "kept local by --except", "nothing to change")

	r.Agent.End(syscall.SIGTERM)
	r.apply("", "--leave --yes", 0, "its last copy", "1 temporary entry ends")
	r.wantFiles(before)
	if got, want := r.Read("clients"), "198.51.100.8\tREJECT\n192.0.2.0/24 REJECT\n203.0.113.0/24 REJECT\n"; got != want {
		t.Errorf("the rules are %q, want %q", got, want)
	}
	r.Start()
	for recipient, want := range map[string]string{
		"new@alias.test": "250", "habit@alias.test": "250", "ops@local.test": "250", "gone@alias.test": "550",
	} {
		r.wantRcpt("a@sender.test", recipient, want)
	}
}

// TestAdoptRepair_EachFile ensures that the loss of any one file is repaired on a running relay, and that a relay which then leaves on
// purpose keeps the entries of both sides, and is quiet.
func TestAdoptRepair_EachFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.Start()
	before := r.files()
	deploy := r.saveTemplates()
	r.apply("", "--yes --only virtual --only aliases", 0)
	migrated := r.files()
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")

	for file, warning := range map[string]string{"main.cf": "virtual again", "master.cf": "lost the front end"} {
		deploy(file)
		r.shell("postfix -c " + r.Config() + " reload")
		r.followWarning(warning)
		r.wantFiles(migrated)
		r.wantRcpt("a@sender.test", "new@alias.test", "250")
	}
	r.write(r.File("master.cf"), regexp.MustCompile(` --standby.*`).ReplaceAllString(r.Read("master.cf"), ""))
	r.followWarning("lost the option --standby")
	r.wantFiles(migrated)
	r.remove(r.adoptFile())
	r.Agent.Signal(syscall.SIGHUP)
	r.followWarning("frozen")
	r.wantFiles(migrated)

	original := r.Read("virtual")
	r.write(r.File("virtual"), "# no longer in use\n")
	r.apply("", "--yes --repair", 0, "nobody has run postmap on")
	r.wantRcpt("a@sender.test", "info@alias.test", "250")

	deploy("main.cf")
	r.write(r.File("virtual"), original+"habit@alias.test box@relay.test\n")
	r.shell("postmap -c " + r.Config() + " lmdb:" + r.File("virtual"))
	r.apply("", "--leave --yes", 0)
	r.wantFiles(before)
	r.wantNoRepair()
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.wantRcpt("a@sender.test", "habit@alias.test", "250")
}

// TestAdoptTemplate_WithoutRecord ensures that the lines for templates include the mirrors that no migration has recorded, such as those
// set up by hand. Without its mirror, local(8) defers all mail.
func TestAdoptTemplate_WithoutRecord(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.apply("", "--yes --only virtual --only aliases", 0)
	record := r.File("postraft.adopted")
	r.write(record, regexp.MustCompile(`.*aliases.*\n`).ReplaceAllString(r.read(record), ""))
	wantAll(t, r.Agent.Must("", "adopt", "--lines", "template", "--config-dir", r.Config()),
		"\nalias_maps = proxy:raft:aliases\n", "-o alias_maps=")
}

// TestAdoptApply_CopiedConfiguration ensures that --config-dir decides which instance is edited, whatever its main.cf says.
func TestAdoptApply_CopiedConfiguration(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, nil, map[string]string{"lmdb:virtual": "info@alias.test box@relay.test\n"})
	other := t.TempDir()
	r.write(r.File("main.cf"), r.Read("main.cf")+"config_directory = "+other+"\nvirtual_alias_maps = lmdb:"+r.File("virtual")+"\n")
	r.apply("", "--yes", 0)
	wantAll(t, r.files()+r.Read("postraft.adopted"), "proxy:raft:virtual", "=virtual\n")
	if written, _ := os.ReadDir(other); len(written) > 0 {
		t.Errorf("the other instance has got %v", written)
	}
}

// TestAdoptRepair_Cluster ensures that another node reports a relay that was migrated by hand and then reverted, and that the relay can
// leave without quorum.
func TestAdoptRepair_Cluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.Agent.End(syscall.SIGTERM)
	nodes := newCluster(t)
	r.Agent = nodes[0]
	deploy := r.saveTemplates()
	r.Start()
	r.shell(fmt.Sprintf("%s adopt --run-dir %s --config-dir %s --yes --only virtual --lines change | sh -e",
		kit.Program(t, "postraft"), r.Agent.Path("run"), r.Config()))
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")
	r.wantRcpt("a@sender.test", "new@alias.test", "250")

	deploy("main.cf")
	testkit.Within(t, testkit.LongPatience, "the warning on another node", func() error {
		if out, _ := nodes[1].Command("", "status"); !strings.Contains(out, "on n1, the Postfix in") {
			return fmt.Errorf("status says: %s", out)
		}
		return nil
	})
	r.followWarning("virtual again")

	nodes[1].End(syscall.SIGKILL)
	nodes[2].End(syscall.SIGKILL)
	r.apply("", "--leave --yes", 0, "later changes are missing")
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
}

// TestAdopt_UnmigratedMember ensures that another node reports a member whose Postfix still reads its own file, that check fails for it
// only with --strict, and that the command in the warning ends it.
func TestAdopt_UnmigratedMember(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := kit.NewCluster(t, kit.ClusterConfig{Size: 2, Program: kit.Program(t, "postraft")})
	var relays []*relay
	for _, node := range nodes {
		r := newRelay(t, map[string]string{"virtual_alias_maps": "lmdb:$config_directory/virtual"},
			map[string]string{"lmdb:virtual": "info@alias.test box@relay.test\n"})
		r.Agent.End(syscall.SIGTERM)
		r.Attach(node)
		node.Start()
		relays = append(relays, r)
	}
	for _, node := range nodes {
		node.AwaitReady(2)
	}
	relays[0].apply("", "--yes --only virtual_alias_maps --prefix mx_", 0)
	nodes[0].Must("", "put", "mx_virtual", "new@alias.test", "box@relay.test")

	var command []string
	testkit.Within(t, testkit.LongPatience, "the warning on the other node", func() error {
		out, _ := nodes[0].Command("", "status")
		command = quotedCommand.FindStringSubmatch(out)
		if command == nil || !strings.Contains(out, "on n2, ") {
			return fmt.Errorf("status says: %s", out)
		}
		return nil
	})
	wantAll(t, nodes[0].Must("", "check"), "where n1 uses the raft table mx_virtual")
	if out, code := nodes[0].Command("", "check", "--strict"); code != 1 {
		t.Errorf("check --strict exits %d: %s", code, out)
	}

	nodes[1].Must("yes\n", strings.Fields(command[1])...)
	relays[1].wantNoRepair()
	relays[1].Start()
	relays[1].wantRcpt("a@sender.test", "new@alias.test", "250")
}

// TestAdoptRepair_CommandInAliases ensures that a repair, like the first migration, needs consent to let the agent's user run a command.
func TestAdoptRepair_CommandInAliases(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.apply("", "--yes --only alias_maps", 0)
	r.write(r.File("aliases"), r.Read("aliases")+"choir: \"|/usr/bin/list-post choir\"\n")
	r.shell("postalias -c " + r.Config() + " lmdb:" + r.File("aliases"))

	r.apply("", "--yes --repair", 65, "is held", "as the agent's user", "postraft merge --force")
	if out, code := r.Agent.Command("", "get", "aliases", "choir"); code != 1 {
		t.Errorf("the table has got the command: %s", out)
	}
	status, _ := r.Agent.Command("", "status")
	wantAll(t, status, "as the agent's user")

	r.apply("", "--yes --repair --only aliases", 0, "as the agent's user")
	wantAll(t, r.Agent.Must("", "get", "aliases", "choir"), "list-post")
	wantAll(t, r.Agent.Must("", "put", "aliases", "team", ":include:/home/ann/members"), "as the agent's user", "bounces")
}

// TestAdoptRepair_AppendedOriginal ensures that the advised repair takes a file out of main.cf that an installer has appended again, and
// keeps both what the installer has written and what was deleted from the table.
func TestAdoptRepair_AppendedOriginal(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.apply("", "--yes --only virtual_alias_maps", 0)
	r.Agent.Must("", "delete", "virtual", "gone@alias.test")
	r.write(r.File("main.cf"), strings.Replace(r.Read("main.cf"), "proxy:raft:virtual", "proxy:raft:virtual lmdb:"+r.File("virtual"), 1))
	r.write(r.File("virtual"), r.Read("virtual")+"new@alias.test box@relay.test\n")
	r.postmapVirtual()

	r.followWarning("again, beside table virtual")
	r.Start()
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.wantRcpt("a@sender.test", "gone@alias.test", "550")
}

// TestAdoptRepair_WarningsOfMerge ensures that a merge warns of what a put warns of, in each form of output.
func TestAdoptRepair_WarningsOfMerge(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.apply("", "--yes --only virtual_alias_maps", 0)
	r.shell("chmod 666 " + r.File("virtual")) // The agent holds the edits of such a file.
	for i, flags := range []string{"--yes --repair", "--yes --repair --json"} {
		r.write(r.File("virtual"), r.Read("virtual")+fmt.Sprintf("sales%d@alias.test typo%[1]d@alias.test\n", i))
		r.postmapVirtual()
		r.apply("", flags, 0, fmt.Sprintf("typo%d@alias.test", i), "does not exist")
	}
}
