package postfix

// The manual's page on tables opens with everyday tasks, which a postmaster pastes without reading further. This test takes their commands
// from the page, runs them in order on one migrated relay, and sends mail after each task to see whether it has done what the page says.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A manualTask is one subsection of "Everyday tasks".
type manualTask struct {
	heading string
	script  string
}

// everydayEffects checks the effect of each task, by its heading. A task builds on the entries of the tasks before it.
var everydayEffects = map[string]func(*relay){
	"Add an alias": func(r *relay) {
		r.wantCopies("info@example.com", "alice@example.com", "bob@example.com")
	},
	"Add a member to a list": func(r *relay) {
		r.wantCopies("info@example.com", "alice@example.com", "bob@example.com", "carol@example.com")
	},
	"Cover a holiday": func(r *relay) {
		r.wantCopies("bob@example.com", "ann@example.com", "bob@example.com")
		wantAll(r.t, r.Agent.Must("", "list", "virtual", "--temporary"), "bob@example.com")
	},
	"Suspend an account": func(r *relay) {
		const fromDave = "route alice@example.com --from dave@example.com --login dave@example.com --expect "
		r.wantRcpt("a@sender.test", "dave@example.com", "450")
		r.Agent.Must("", strings.Fields(fromDave+"rejected")...)

		// The page ends the suspension with these commands.
		r.Agent.Must("", "undo", "sasl_access", "dave@example.com")
		r.Agent.Must("", "undo", "transport", "dave@example.com")
		r.Agent.Must("", strings.Fields(fromDave+"accepted")...)
	},
	"Remove a departing user": func(r *relay) {
		r.wantCopies("info@example.com", "alice@example.com", "carol@example.com")

		// The page leaves the deletion of the remaining entry to the reader. The forward must outlast it.
		wantAll(r.t, r.Agent.Must("", "find", "bob@example.com"), "recipients")
		r.Agent.Must("", "delete", "recipients", "bob@example.com")
		r.wantCopies("bob@example.com", "ann@example.com")

		// This ends the forward as its expiry would.
		r.Agent.Must("", "delete", "virtual", "bob@example.com", "--temporary")
		r.wantRcpt("a@sender.test", "bob@example.com", "550")
	},
	"Add a domain": func(r *relay) {
		r.wantCopies("postmaster@example.org", "alice@example.com")
		r.wantCopies("abuse@example.org", "alice@example.com")
		r.wantRcpt("a@sender.test", "anybody@example.org", "550")
	},
	"Add a catch-all": func(r *relay) {
		r.wantCopies("anybody@example.org", "alice@example.com")
	},
	"Block a sender": func(r *relay) {
		r.wantRcpt("spammer@bad.example", "alice@example.com", "554")
		r.wantRcpt("colleague@bad.example", "alice@example.com", "250")
		r.wantRcpt("anybody@spam.example", "alice@example.com", "554")
		r.wantRcpt("anybody@mail.spam.example", "alice@example.com", "554")
	},
	"Discard the mail for an address": func(r *relay) {
		r.Agent.Must("", "put", "virtual", "both@example.com", "noreply@example.com, carol@example.com")
		r.wantCopies("both@example.com", "carol@example.com")
		r.wantRcpt("a@sender.test", "noreply@example.com", "250")
		r.AwaitLog("/discard[", "to=<nobody@discard.invalid>", "status=sent")
	},
}

// TestManual_EverydayTasks ensures that each everyday task runs as printed, causes no problem, and has its effect on mail.
func TestManual_EverydayTasks(t *testing.T) {
	t.Parallel()
	tasks := readEverydayTasks(t)
	if len(tasks) != len(everydayEffects) {
		t.Fatalf("the page has %d tasks, but the test knows the effects of %d", len(tasks), len(everydayEffects))
	}
	r := startEverydayRelay(t)

	for _, task := range tasks {
		t.Log(task.heading)
		checkEffect := everydayEffects[task.heading]
		if checkEffect == nil {
			t.Fatalf("add the effect of %q to everydayEffects", task.heading)
		}
		r.shell("export POSTRAFT_RUN_DIR="+r.Agent.Path("run"), task.script)
		r.Agent.Must("", "check")
		checkEffect(r)
	}
	r.quiet("status=deferred", "status=bounced")
}

// TestManual_DepartureWithSecondAddress ensures that the commands in the refusal complete the recipe, even if the site has changed since. The
// successor gets the second address, but neither the list nor the login. The refusal names the list that has the second address.
func TestManual_DepartureWithSecondAddress(t *testing.T) {
	t.Parallel()
	r := startEverydayRelay(t)
	r.Agent.Must("", "put", "virtual", "bob.smith@example.com", "bob@example.com")
	r.Agent.Must("", "put", "virtual", "sales@example.com", "bob@example.com")
	r.Agent.Must("", "put", "virtual", "team@example.com", "alice@example.com, bob@example.com")
	r.Agent.Must("", "put", "virtual", "board@example.com", "alice@example.com, bob.smith@example.com")
	r.Agent.Must("", "put", "logins", "bob@example.com", "bob@example.com")
	environment := "export POSTRAFT_RUN_DIR=" + r.Agent.Path("run")

	tasks := readEverydayTasks(t)
	recipe := tasks[slices.IndexFunc(tasks, func(task manualTask) bool { return task.heading == "Remove a departing user" })].script
	refusal := r.File("refusal")
	r.shell(environment, "! { "+recipe+" } 2>"+refusal)
	advice, commands, _ := strings.Cut(r.read(refusal), "in place of SUCCESSOR: ")
	wantAll(t, advice, "also gets the mail for board@example.com unless you take bob.smith@example.com out of it")

	// Pasted unread, the commands must not turn the placeholder into a recipient.
	r.shell(environment, "! { "+commands+" }")
	r.wantCopies("bob.smith@example.com", "ann@example.com")

	r.Agent.Must("", "put", "virtual", "sales@example.com", "--member", "carol@example.com")
	r.shell(environment, "{ "+strings.ReplaceAll(commands, "SUCCESSOR", "ann@example.com")+" } || exit")
	r.Agent.Must("", "delete", "virtual", "bob@example.com", "--temporary")
	r.wantCopies("bob.smith@example.com", "ann@example.com")
	r.wantCopies("sales@example.com", "ann@example.com", "carol@example.com")
	r.wantCopies("team@example.com", "alice@example.com")
	if logins := r.Agent.Must("", "list", "logins"); strings.Contains(logins, "bob@") || strings.Contains(logins, "ann@") {
		t.Errorf("the logins are:\n%s", logins)
	}
	r.quiet("status=deferred", "status=bounced")
}

// readEverydayTasks returns the tasks in the order of the page.
func readEverydayTasks(t *testing.T) []manualTask {
	page, err := os.ReadFile("../../../ops/docs/tables.md")
	kit.Must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Everyday tasks\n")
	section, _, _ = strings.Cut(section, "\n## ")

	var tasks []manualTask
	for _, subsection := range strings.Split(section, "\n### ")[1:] {
		heading, text, _ := strings.Cut(subsection, "\n")
		blocks := strings.Split(text, "```sh\n")[1:]
		if len(blocks) != 1 {
			t.Fatalf("%q has %d blocks of commands, want one", heading, len(blocks))
		}
		script, _, _ := strings.Cut(blocks[0], "```")
		tasks = append(tasks, manualTask{heading: heading, script: script})
	}
	return tasks
}

// startEverydayRelay returns a migrated relay for example.com, with the tables that the page assumes.
func startEverydayRelay(t *testing.T) *relay {
	settings := map[string]string{
		"mynetworks":                "192.0.2.0/24", // The test's client must not be allowed to relay.
		"relay_domains":             "example.com",
		"relay_recipient_maps":      "lmdb:$config_directory/recipients",
		"virtual_alias_domains":     "$virtual_alias_maps",
		"virtual_alias_maps":        "lmdb:$config_directory/virtual",
		"transport_maps":            "lmdb:$config_directory/transport",
		"smtpd_sender_login_maps":   "lmdb:$config_directory/logins",
		"smtpd_sender_restrictions": "check_sasl_access lmdb:$config_directory/sasl_access, check_sender_access lmdb:$config_directory/sender_access",
		"smtpd_sasl_auth_enable":    "yes",
		"smtpd_tls_auth_only":       "yes", // Then smtpd(8) starts without any SASL mechanism installed.
	}
	files := map[string]string{
		"lmdb:recipients":    "alice@example.com OK\nann@example.com OK\nbob@example.com OK\ncarol@example.com OK\ndave@example.com OK\n",
		"lmdb:sasl_access":   "old@example.com REJECT\n",
		"lmdb:virtual":       "postmaster@example.com alice@example.com\n",
		"lmdb:transport":     "closed.example error:this domain is closed\n",
		"lmdb:logins":        "alice@example.com alice@example.com\n",
		"lmdb:sender_access": "old.example REJECT\n",
	}
	r := newRelay(t, settings, files)
	r.start()
	r.apply("", "--yes", cli.ExitOK)
	return r
}

// wantCopies sends a message to an address, and waits until exactly these mailboxes have received it. They must be in sorted order.
func (r *relay) wantCopies(address string, mailboxes ...string) {
	r.t.Helper()
	marker := fmt.Sprintf("copy %d for %s", len(r.sink.Messages()), address)
	reply, err := r.Send(address, marker)
	if err != nil || !strings.HasPrefix(reply, "250") {
		r.t.Fatalf("mail to %s: %q, %v", address, reply, err)
	}

	// All mailboxes are in one domain, so they get the message in one transaction.
	testkit.Eventually(r.t, "mail to "+address, func() error {
		message, err := r.sink.Received(marker)
		if err != nil {
			return err
		}
		received := slices.Sorted(slices.Values(message.Recipients))
		if !slices.Equal(received, mailboxes) {
			return fmt.Errorf("it has reached %v, want %v", received, mailboxes)
		}
		return nil
	})
}
