package postfix

// This file has a site whose tables are files, and whose mail is really delivered: by local(8) to a mailbox and to a command, by virtual(8)
// to a maildir, and by pipe(8). Each delivery leaves a file below the directory "out", whose place and owner show what has happened.

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// The accounts of a fileSite, which every Debian system has. The agent is nobody.
const (
	listUser    = "daemon"
	mailboxUser = "bin"
	pipeUser    = "sys"
	localUser   = "games"
)

// A fileLayout says how a fileSite is set up.
type fileLayout struct {
	database         string // the type of its tables
	virtualTransport string // virtual or deliver, which is a pipe(8)
	routeTable       string // the type of the table that sends other.test to virtual(8), or "" for none
	aliasBuilder     string // postalias, or postmap for aliases without colons
	listFormat       string // "text" if the list manager writes text and database, or "database"
	listMode         fs.FileMode
	approvals        string // proxy_read_maps, or "" for the default
	delimiter        string
}

// A fileSite is a running relay that has not been migrated.
type fileSite struct {
	*relay
	layout   fileLayout
	messages int
}

func newFileSite(t *testing.T, layout fileLayout) *fileSite {
	t.Helper()
	s := &fileSite{relay: newRelay(t, nil, nil), layout: layout}
	s.runAgentAsNobody()
	s.Mkdir("out", "root", 0o777)
	s.Mkdir("out/spool", "root", 0o777)
	s.Mkdir("lists", listUser, 0o700|layout.listMode|layout.listMode&0o044>>2)
	kit.Must(t, os.WriteFile(s.Path("deliver"), fmt.Appendf(nil, "#!/bin/sh\ncat >%s/\"$1.$$\"\n", s.Path("out")), 0o755))

	table := func(name string) string { return layout.database + ":$config_directory/" + name }
	account, err := user.Lookup(mailboxUser)
	kit.Must(t, err)
	for name, value := range map[string]string{
		"local_transport":         "local",
		"myorigin":                "local.test",
		"biff":                    "no",
		"mail_spool_directory":    s.Path("out/spool") + "/",
		"alias_maps":              table("aliases") + ", " + layout.database + ":" + s.Path("lists/commands"),
		"local_recipient_maps":    "proxy:unix:passwd.byname $alias_maps",
		"virtual_alias_maps":      table("virtual"),
		"virtual_mailbox_domains": "box.test other.test",
		"virtual_mailbox_maps":    table("boxes"),
		"virtual_mailbox_base":    s.Path("out"),
		"virtual_minimum_uid":     "1",
		"virtual_uid_maps":        "static:" + account.Uid,
		"virtual_gid_maps":        "static:" + account.Gid,
		"virtual_transport":       layout.virtualTransport,
		"relay_recipient_maps":    s.listTable(),
		"transport_maps":          s.listTable() + ", " + s.writeRoutes(),
		"recipient_delimiter":     layout.delimiter,
	} {
		s.settings[name] = value
	}
	if layout.approvals != "" {
		s.settings["proxy_read_maps"] = layout.approvals
	}
	s.master.Extra = fmt.Sprintf("deliver unix - n n - - pipe user=%s argv=%s ${recipient}", pipeUser, s.Path("deliver"))
	s.configure()

	s.writeTable("postmap", "virtual", "info@alias.test ann@box.test, far@away.test\n")
	s.writeTable("postmap", "boxes", "ann@box.test ann/\nbob@other.test bob/\n")
	separator := map[string]string{"postalias": ": ", "postmap": " "}[layout.aliasBuilder]
	s.writeTable(layout.aliasBuilder, "aliases", "help"+separator+localUser+"\n")
	s.asListManager(fmt.Sprintf(`echo 'choir: "|%s choir"' >commands && postalias -c %s %s:commands`,
		s.Path("deliver"), s.Config(), layout.database))
	s.generateLists("one")
	return s
}

// runAgentAsNobody takes the rights of Postfix's own user from the agent.
func (s *fileSite) runAgentAsNobody() {
	s.agent.End(syscall.SIGTERM)
	s.agent.RunAs("nobody")
	s.shell("chown -R nobody: " + s.agent.Dir)
	s.agent.Start()
	s.agent.AwaitReady(1)
}

func (s *fileSite) writeTable(builder, name, text string) {
	s.write(s.path(name), text)
	s.shell(fmt.Sprintf("%s -c %s %s:%s", builder, s.Config(), s.layout.database, s.path(name)))
}

// writeRoutes writes the site's own transport table, and returns its name.
func (s *fileSite) writeRoutes() string {
	text := map[string]string{"": "unused.test error:gone\n", "regexp": "/@other\\.test$/ virtual:\n", "texthash": "other.test virtual:\n"}
	s.write(s.path("routes"), text[s.layout.routeTable])
	return cmp.Or(s.layout.routeTable, "texthash") + ":" + s.path("routes")
}

func (s *fileSite) listTable() string {
	return s.layout.database + ":" + s.Path("lists/addresses")
}

// asListManager runs a script in the directory "lists", as its owner.
func (r *relay) asListManager(script string) {
	r.t.Helper()
	command := exec.Command("sh", "-ec", script)
	command.Dir = r.Path("lists")
	command.Env = append(os.Environ(), "PATH="+filepath.Dir(kit.PostfixCommand("postmap"))+":"+os.Getenv("PATH"))
	command.SysProcAttr = kit.LookupAccount(r.t, listUser).ProcessAttributes()
	if out, err := command.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// generateLists writes the table of the list manager. Like Mailman, it renames a new text into place. A panel changes only the database.
func (s *fileSite) generateLists(names ...string) {
	text := ""
	for _, name := range names {
		text += name + `@relay.test deliver:\n`
	}
	postmap := fmt.Sprintf("postmap -c %s %s:%s", s.Config(), s.layout.database, s.Path("lists/addresses"))
	script := fmt.Sprintf("printf '%s' >new; chmod %o new; mv new addresses; %s", text, s.layout.listMode, postmap)
	if s.layout.listFormat == "database" {
		script = fmt.Sprintf("printf '%s' | %s; chmod %o addresses.*", text, strings.Replace(postmap, "postmap", "postmap -ir", 1), s.layout.listMode)
	}
	s.asListManager(script)
}

// knownMail returns what becomes of a message for each kind of recipient, as wantDeliveries takes it.
func (s *fileSite) knownMail() map[string]string {
	mailbox := func(address string, byVirtual bool) string {
		if name, _, _ := strings.Cut(address, "@"); byVirtual {
			return name + " as " + mailboxUser
		}
		return address + " as " + pipeUser
	}
	isDefault := s.layout.virtualTransport == "virtual"
	return map[string]string{
		"ann@box.test":     mailbox("ann@box.test", isDefault),
		"bob@other.test":   mailbox("bob@other.test", isDefault || s.layout.routeTable != ""),
		"info@alias.test":  mailbox("ann@box.test", isDefault) + ", far@away.test by SMTP",
		"help@local.test":  "spool as " + localUser,
		"choir@local.test": "choir as " + listUser,
		"one@relay.test":   "one@relay.test as " + pipeUser,
	}
}

// wantDeliveries sends a message to each recipient through an instance, and waits until it has arrived exactly as described.
func (s *fileSite) wantDeliveries(through *postfix, when string, want map[string]string) {
	s.t.Helper()
	markers := map[string]string{}
	for recipient := range want {
		s.messages++
		markers[recipient] = fmt.Sprintf("message-%d-end", s.messages)
		if reply, err := through.send(recipient, markers[recipient]); err != nil || !strings.HasPrefix(reply, "250") {
			s.t.Fatalf("%s: the message for %s: %q, %v", when, recipient, reply, err)
		}
	}
	for recipient, marker := range markers {
		testkit.Eventually(s.t, when+": the mail for "+recipient, func() error {
			if got := s.deliveriesOf(marker); got != want[recipient] {
				return fmt.Errorf("got %q, want %q", got, want[recipient])
			}
			return nil
		})
	}
}

// deliveriesOf returns where the copies of a message are, and who has written them.
func (s *fileSite) deliveriesOf(marker string) string {
	var found []string
	if message, err := s.sink.Received(marker); err == nil {
		found = append(found, strings.Join(slices.Sorted(slices.Values(message.Recipients)), " ")+" by SMTP")
	}
	kit.Must(s.t, filepath.WalkDir(s.Path("out"), func(path string, _ fs.DirEntry, _ error) error {
		text, readErr := os.ReadFile(path)
		info, statErr := os.Stat(path)
		if readErr != nil || statErr != nil || !strings.Contains(string(text), marker) {
			return nil // It is a directory, or is being renamed.
		}
		owner, err := user.LookupId(fmt.Sprint(info.Sys().(*syscall.Stat_t).Uid))
		if err != nil {
			return err
		}
		place, _, _ := strings.Cut(strings.TrimPrefix(path, s.Path("out")+"/"), "/")
		found = append(found, strings.TrimRight(place, ".0123456789")+" as "+owner.Username)
		return nil
	}))
	slices.Sort(found)
	return strings.Join(found, ", ")
}

// awaitStatus waits until the status has a text.
func (s *fileSite) awaitStatus(text string) {
	s.t.Helper()
	testkit.Within(s.t, testkit.LongPatience, "the status", func() error {
		if out, _ := s.agent.Command("", "status"); !strings.Contains(out, text) {
			return fmt.Errorf("no %q in: %s", text, out)
		}
		return nil
	})
}
