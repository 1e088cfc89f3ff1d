package exporter

import (
	"os"
	"strings"
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestExport_TemporaryEntries ensures that a file gets a temporary entry if its address would be rejected without it, and no other.
func TestExport_TemporaryEntries(t *testing.T) {
	t.Parallel()
	const (
		aliases   = "virtual_alias_maps = proxy:raft:t\n"
		mailboxes = aliases + "virtual_mailbox_domains = x.test\nvirtual_mailbox_maps = inline:{ann@x.test=ann/,eve@x.test=eve/}\n"
		backend   = aliases + "relay_domains = x.test\n"
		broken    = backend + "relay_recipient_maps = texthash:/missing\n"
		local     = "mydestination = x.test\nalias_maps = proxy:raft:t\n"
	)
	for name, test := range map[string]struct {
		mainCF     string
		permanent  map[string]string
		key, value string
		isKept     bool
	}{
		"departed":            {mainCF: mailboxes, key: "bob@x.test", value: "eve@x.test", isKept: true},
		"holiday":             {mainCF: mailboxes, key: "ann@x.test", value: "ann@x.test, eve@x.test"},
		"holiday, no copy":    {mainCF: mailboxes, key: "ann@x.test", value: "eve@x.test"},
		"hides an alias":      {mainCF: mailboxes, permanent: map[string]string{"bob@x.test": "ann@x.test"}, key: "bob@x.test", value: "eve@x.test"},
		"catch-all exists":    {mainCF: mailboxes, permanent: map[string]string{"@x.test": "ann@x.test"}, key: "bob@x.test", value: "eve@x.test"},
		"catch-all":           {mainCF: mailboxes, key: "@x.test", value: "eve@x.test", isKept: true},
		"foreign address":     {mainCF: mailboxes, key: "bob@y.test", value: "eve@x.test"},
		"domain":              {mainCF: aliases, permanent: map[string]string{"a@y.test": "a@z.test"}, key: "y.test", value: "y.test", isKept: true},
		"unlisted, departed":  {mainCF: backend, key: "bob@x.test", value: "eve@x.test", isKept: true},
		"unlisted, holiday":   {mainCF: backend, key: "bob@x.test", value: "bob@x.test, eve@x.test"},
		"unreadable, leaver":  {mainCF: broken, key: "bob@x.test", value: "eve@x.test", isKept: true},
		"unreadable, holiday": {mainCF: broken, key: "bob@x.test", value: "Bob@x.test, eve@x.test"},
		"local, departed":     {mainCF: local, key: "no-such-user", value: "eve@y.test", isKept: true},
		"local, holiday":      {mainCF: local, key: "root", value: "eve@y.test"},
		"ban":                 {mainCF: "smtpd_sender_restrictions = check_sender_access proxy:raft:t\n", key: "bob@y.test", value: "REJECT"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			agent := adopttest.Agent(t)
			importTable(t, agent, test.permanent)
			end := time.Now().AddDate(0, 3, 0).Truncate(time.Hour)
			err := agent.PutWithDetails(t.Context(), "t", []byte(test.key), []byte(test.value), api.EntryDetails{Expires: end.Format(time.RFC3339)}, true)
			adopttest.Must(t, err)

			postfix := adopttest.NewPostfix(t, "alias_maps =", test.mainCF)
			postfix.Write("master.cf", stockServices)
			path := postfix.Dir + "/table"
			p, err := plan.ForRevert(postfix.Host(), plan.Options{Names: map[string]string{"hash:" + path: "t"}})
			adopttest.Must(t, err)
			migration, err := plan.New(postfix.Host(), plan.Options{})
			adopttest.Must(t, err)
			kept, err := FindKeptEntries(t.Context(), migration, agent, "t", tableOf(test.permanent))
			adopttest.Must(t, err)
			adopttest.WantEqual(t, "kept by a hand-back", len(kept) == 1, test.isKept)

			export, err := Prepare(t.Context(), p, postfix.Run, agent)
			adopttest.Must(t, err)
			adopttest.Must(t, export.Write(t.Context(), postfix.Dir))

			value, _, err := postfix.Run.Lookup(t.Context(), "hash:"+path, test.key)
			adopttest.Must(t, err)
			text, err := os.ReadFile(path)
			adopttest.Must(t, err)
			notes := strings.Join(p.Tables[0].Notes, "\n")
			adopttest.WantEqual(t, "has the value", value == test.value, test.isKept)
			adopttest.WantEqual(t, "has the end", strings.Contains(string(text), "# temporary until "+end.Format(time.DateOnly)), test.isKept)
			adopttest.WantEqual(t, "named as kept", strings.Contains(notes, "no longer expire"), test.isKept)
			adopttest.WantEqual(t, "named as dropped", strings.Contains(notes, "ends now"), !test.isKept)
		})
	}
}

const stockServices = `smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
smtp unix - - n - - smtp
relay unix - - n - - smtp
error unix - - n - - error
local unix - n n - - local
virtual unix - n n - - virtual
`
