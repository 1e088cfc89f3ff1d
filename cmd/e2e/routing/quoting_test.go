package routing

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict/base/testkit"
)

// quotingSite has names that contain "@" or a space, like the accounts of a hosting control panel. Local aliases stand in for those accounts.
const quotingSite = `
myorigin = local.test
mydestination = local.test
local_recipient_maps =
recipient_delimiter = +
alias_maps = hash:{dir}/etc/aliases
virtual_alias_domains = panel.test
virtual_alias_maps = proxy:raft:virtual, proxy:raft:rules
recipient_bcc_maps = proxy:raft:copies
default_transport = smtp:[127.0.0.1]:2526
`

const quotingAliases = `
"ann@panel.test": account@remote.test
"ann b": spaced@remote.test
staff: ann\@panel.test, "ann b"
`

// quotedMembers are the ways to write a local part with special characters in the value of an alias.
var quotedMembers = []string{
	`ann\@panel.test`, `"ann@panel.test"`, `"ann@panel.test"@local.test`, `ann\@panel.test@local.test`, `Ann <ann\@panel.test>`,
	`"ann@panel.test"%local.test`, `local.test!ann\@panel.test`, `"ann@panel.test"@remote.test`, `nobody\@remote.test`, `staff`,
	`"ann b"`, `ann\ b`, `"ann b"@remote.test`, `"ann b%remote.test"`, `"ann b!c%remote.test"`, `"ann%remote.test"`, `ann\%panel.test`,
	`"remote.test!ann"`, `"ann"@panel.test`, `"ann"."b"@remote.test`, `\ann@panel.test`,
}

// TestRoute_QuotedLocalParts ensures that route follows quoted and escaped local parts as Postfix does, in tables and in the envelope.
func TestRoute_QuotedLocalParts(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	virtual := `ann@panel.test ann\@panel.test` + "\n" + `"cy d"@panel.test "ann b"` + "\n" + "copied@panel.test cy@remote.test\n"
	recipients := []string{
		"ann@panel.test", "ann+x@panel.test", "rule@panel.test", "copied@panel.test", `"ann"@panel.test`, `"cy d"@panel.test`,
		`cy\ d@panel.test`, `"ann@panel.test"@local.test`, `"ann b"@local.test`, `"ann b%remote.test"@local.test`, `"ann b%remote.test"`,
	}
	for i, member := range quotedMembers {
		alias := fmt.Sprintf("alias%d@panel.test", i)
		virtual += alias + " " + member + "\n"
		recipients = append(recipients, alias)
	}
	l.raftTable("virtual", "hash", virtual)
	l.raftTable("rules", "regexp", `/^rule@panel\.test$/ ann\@panel.test`+"\n")
	l.raftTable("copies", "hash", `copied@panel.test "ann b"@local.test`+"\n")

	for _, settings := range []string{"resolve_dequoted_address = no", "resolve_dequoted_address = yes", "append_at_myorigin = no"} {
		l.reset()
		l.configure(quotingSite+settings+"\n", "smtp inet n - n - - smtpd\n")
		l.compile("postalias", "hash", "aliases", quotingAliases)
		l.startPostfix()

		c := newComparison(l, map[string]int{})
		for _, recipient := range recipients {
			for _, client := range []string{localClient, outsideClient} {
				c.ask(newQuestion(recipient, "<>", client))
			}
		}
		c.finish()
		if t.Failed() {
			l.dump()
			t.Fatalf("with %s", settings)
		}
	}
}

// TestCheck_EscapedAccounts ensures that check reports a quoted or escaped name only where Postfix bounces its mail.
func TestCheck_EscapedAccounts(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	l.raftTable("virtual", "hash", `ann@panel.test ann\@panel.test`+"\n"+`info@panel.test "ann@panel.test", "ann b"`+"\n"+
		`gone@panel.test gone\@panel.test`+"\n")
	l.raftTable("rules", "regexp", `/^rule@panel\.test$/ archive\@panel.test`+"\n")
	l.raftTable("copies", "hash", `copied@panel.test "ann b"@local.test`+"\n")
	l.configure(quotingSite+"resolve_dequoted_address = no\n", "smtp inet n - n - - smtpd\n")
	l.compile("postalias", "hash", "aliases", quotingAliases+`"archive@panel.test": archive@remote.test`+"\n")
	l.startPostfix()

	testkit.Eventually(t, "the missing account and the quoted BCC address are reported", func() error {
		review, err := l.client.Check(t.Context(), nil)
		if err != nil {
			return err
		}
		var keys []string
		for _, problem := range review.Problems.Faults() {
			keys = append(keys, problem.Key)
		}
		slices.Sort(keys)
		if !slices.Equal(keys, []string{"copied@panel.test", "gone@panel.test"}) {
			return fmt.Errorf("the problems are %+v", review.Problems)
		}
		return nil
	})
}
