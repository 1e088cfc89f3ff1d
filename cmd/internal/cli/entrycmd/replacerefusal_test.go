package entrycmd

import (
	"testing"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestHandOver ensures that only an entry on which no incoming mail depends is deleted, and that a temporary value stays temporary.
func TestHandOver(t *testing.T) {
	aliases := api.TablePurpose{UsedBy: []string{"virtual_alias_maps"}, ValidatesRecipients: true}
	shared := api.TablePurpose{UsedBy: []string{"smtpd_sender_login_maps", "virtual_alias_maps"}, ValidatesRecipients: true}
	logins := api.TablePurpose{UsedBy: []string{"smtpd_sender_login_maps"}}
	canonical := api.TablePurpose{UsedBy: []string{"recipient_canonical_maps"}, ValidatesRecipients: true}
	expiry := time.Date(2030, 1, 31, 17, 0, 0, 0, time.UTC)

	c := &replaceCommand{App: app.New(app.Config{})}
	for _, test := range []struct {
		entry   fsm.Entry
		purpose api.TablePurpose
		want    string
	}{
		{entry: fsm.Entry{Key: "k"}, purpose: aliases, want: "put t k --member SUCCESSOR"},
		{entry: fsm.Entry{Key: "k"}, purpose: shared, want: "put t k --member SUCCESSOR"},
		{entry: fsm.Entry{Key: "k"}, purpose: logins, want: "delete t k"},
		{entry: fsm.Entry{Key: "k"}, purpose: canonical, want: "put t k SUCCESSOR"},
		{entry: fsm.Entry{Key: "k"}, want: "put t k SUCCESSOR"},
		{entry: fsm.Entry{Key: "k", Expires: expiry}, purpose: aliases, want: "put t k SUCCESSOR --expires 2030-01-31T17:00:00Z"},
		{entry: fsm.Entry{Key: "Bob $x"}, purpose: logins, want: "delete t 'Bob $x' --no-fold"},
	} {
		if got := c.handOver(tables.ReplacedEntry{Table: "t", Entry: test.entry}, test.purpose).String(); got != "postraft "+test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
