package postfix

// This file has a site whose tables are files, and whose mail is really delivered: by local(8) to a mailbox and to a command, by virtual(8)
// to a maildir, and by pipe(8). Each delivery leaves a file below the directory "out", whose place and owner show what has happened.

import (
	"cmp"
	"crypto/rand"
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
	"postraft/dict/base/testkit"
)

// The accounts of the site, which every Debian system has. The agent is nobody.
const (
	listUser    = "daemon"
	mailboxUser = "bin"
	pipeUser    = "sys"
	localUser   = "games"
)

// A fileLayout says how the site is set up.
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

// newFileSite returns a relay that has not been migrated.
func newFileSite(t *testing.T, layout fileLayout) *relay {
	t.Helper()
	r := newRelay(t, nil, nil)
	r.layout = layout
	r.runAgentAsNobody()
	r.Mkdir("out", "root", 0o777)
	r.Mkdir("out/spool", "root", 0o777)
	r.Mkdir("lists", listUser, 0o700|layout.listMode|layout.listMode&0o044>>2)
	kit.Must(t, os.WriteFile(r.Path("deliver"), fmt.Appendf(nil, "#!/bin/sh\ncat >%s/\"$1.$$\"\n", r.Path("out")), 0o755))

	table := func(name string) string { return layout.database + ":$config_directory/" + name }
	account, err := user.Lookup(mailboxUser)
	kit.Must(t, err)
	for name, value := range map[string]string{
		"local_transport":         "local",
		"myorigin":                "local.test",
		"biff":                    "no",
		"mail_spool_directory":    r.Path("out/spool") + "/",
		"alias_maps":              table("aliases") + ", " + layout.database + ":" + r.Path("lists/commands"),
		"local_recipient_maps":    "proxy:unix:passwd.byname $alias_maps",
		"virtual_alias_maps":      table("virtual"),
		"virtual_mailbox_domains": "box.test other.test",
		"virtual_mailbox_maps":    table("boxes"),
		"virtual_mailbox_base":    r.Path("out"),
		"virtual_minimum_uid":     "1",
		"virtual_uid_maps":        "static:" + account.Uid,
		"virtual_gid_maps":        "static:" + account.Gid,
		"virtual_transport":       layout.virtualTransport,
		"relay_recipient_maps":    r.listTable(),
		"transport_maps":          r.listTable() + ", " + r.writeRoutes(),
		"recipient_delimiter":     layout.delimiter,
	} {
		r.settings[name] = value
	}
	if layout.approvals != "" {
		r.settings["proxy_read_maps"] = layout.approvals
	}
	r.master.Extra = fmt.Sprintf("deliver unix - n n - - pipe user=%s argv=%s ${recipient}", pipeUser, r.Path("deliver"))
	r.configure()

	r.writeTable("postmap", "virtual", "info@alias.test ann@box.test, far@away.test\n")
	r.writeTable("postmap", "boxes", "ann@box.test ann/\nbob@other.test bob/\n")
	separator := map[string]string{"postalias": ": ", "postmap": " "}[layout.aliasBuilder]
	r.writeTable(layout.aliasBuilder, "aliases", "help"+separator+localUser+"\n")
	r.asListManager(fmt.Sprintf(`echo 'choir: "|%s choir"' >commands && postalias -c %s %s:commands`,
		r.Path("deliver"), r.Config(), layout.database))
	r.generateLists("one")
	return r
}

// runAgentAsNobody takes the rights of Postfix's own user from the agent.
func (r *relay) runAgentAsNobody() {
	r.Agent.End(syscall.SIGTERM)
	r.Agent.RunAs("nobody")
	r.shell("chown -R nobody: " + r.Agent.Dir)
	r.Agent.Start()
	r.Agent.AwaitReady(1)
}

func (r *relay) writeTable(builder, name, text string) {
	r.write(r.File(name), text)
	r.shell(fmt.Sprintf("%s -c %s %s:%s", builder, r.Config(), r.layout.database, r.File(name)))
}

// writeRoutes writes the site's own transport table, and returns its name.
func (r *relay) writeRoutes() string {
	text := map[string]string{"": "unused.test error:gone\n", "regexp": "/@other\\.test$/ virtual:\n", "texthash": "other.test virtual:\n"}
	r.write(r.File("routes"), text[r.layout.routeTable])
	return cmp.Or(r.layout.routeTable, "texthash") + ":" + r.File("routes")
}

func (r *relay) listTable() string {
	return r.layout.database + ":" + r.Path("lists/addresses")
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
func (r *relay) generateLists(names ...string) {
	text := ""
	for _, name := range names {
		text += name + `@relay.test deliver:\n`
	}
	postmap := fmt.Sprintf("postmap -c %s %s:%s", r.Config(), r.layout.database, r.Path("lists/addresses"))
	script := fmt.Sprintf("printf '%s' >new; chmod %o new; mv new addresses; %s", text, r.layout.listMode, postmap)
	if r.layout.listFormat == "database" {
		script = fmt.Sprintf("printf '%s' | %s; chmod %o addresses.*", text, strings.Replace(postmap, "postmap", "postmap -ir", 1), r.layout.listMode)
	}
	r.asListManager(script)
}

// knownMail returns what becomes of a message for each kind of recipient, as wantDeliveries takes it.
func (r *relay) knownMail() map[string]string {
	mailbox := func(address string, byVirtual bool) string {
		if name, _, _ := strings.Cut(address, "@"); byVirtual {
			return name + " as " + mailboxUser
		}
		return address + " as " + pipeUser
	}
	isDefault := r.layout.virtualTransport == "virtual"
	return map[string]string{
		"ann@box.test":     mailbox("ann@box.test", isDefault),
		"bob@other.test":   mailbox("bob@other.test", isDefault || r.layout.routeTable != ""),
		"info@alias.test":  mailbox("ann@box.test", isDefault) + ", far@away.test by SMTP",
		"help@local.test":  "spool as " + localUser,
		"choir@local.test": "choir as " + listUser,
		"one@relay.test":   "one@relay.test as " + pipeUser,
	}
}

// wantDeliveries sends a message to each recipient through an instance, and waits until it has arrived exactly as described.
func (r *relay) wantDeliveries(through *postfix, when string, want map[string]string) {
	r.t.Helper()
	markers := map[string]string{}
	for recipient := range want {
		markers[recipient] = rand.Text()
		if reply, err := through.Send(recipient, markers[recipient]); err != nil || !strings.HasPrefix(reply, "250") {
			r.t.Fatalf("%s: the message for %s: %q, %v", when, recipient, reply, err)
		}
	}
	for recipient, marker := range markers {
		testkit.Eventually(r.t, when+": the mail for "+recipient, func() error {
			if got := r.deliveriesOf(marker); got != want[recipient] {
				return fmt.Errorf("got %q, want %q", got, want[recipient])
			}
			return nil
		})
	}
}

// deliveriesOf returns where the copies of a message are, and who has written them.
func (r *relay) deliveriesOf(marker string) string {
	var found []string
	if message, err := r.sink.Received(marker); err == nil {
		found = append(found, strings.Join(slices.Sorted(slices.Values(message.Recipients)), " ")+" by SMTP")
	}
	kit.Must(r.t, filepath.WalkDir(r.Path("out"), func(path string, _ fs.DirEntry, _ error) error {
		text, readErr := os.ReadFile(path)
		info, statErr := os.Stat(path)
		if readErr != nil || statErr != nil || !strings.Contains(string(text), marker) {
			return nil // It is a directory, or is being renamed.
		}
		owner, err := user.LookupId(fmt.Sprint(info.Sys().(*syscall.Stat_t).Uid))
		if err != nil {
			return err
		}
		place, _, _ := strings.Cut(strings.TrimPrefix(path, r.Path("out")+"/"), "/")
		found = append(found, strings.TrimRight(place, ".0123456789")+" as "+owner.Username)
		return nil
	}))
	slices.Sort(found)
	return strings.Join(found, ", ")
}

// awaitStatus waits until the status has a text.
func (r *relay) awaitStatus(text string) {
	r.t.Helper()
	testkit.Within(r.t, testkit.LongPatience, "the status", func() error {
		if out, _ := r.Agent.Command("", "status"); !strings.Contains(out, text) {
			return fmt.Errorf("no %q in: %s", text, out)
		}
		return nil
	})
}
