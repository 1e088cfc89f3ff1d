package helpdesk

import (
	"slices"
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestOtherPurpose ensures that the filter which a migration adds is no reason for a warning, unlike the site's own uses.
func TestOtherPurpose(t *testing.T) {
	for use, want := range map[catalog.Use]string{
		{Parameter: "local_delivery_status_filter", InPipeline: true}: "",
		{Parameter: "local_delivery_status_filter"}:                   "Postfix uses for local_delivery_status_filter",
		{Parameter: "transport_maps", InPipeline: true}:               "Postfix uses for transport_maps",
	} {
		if got := otherPurpose([]catalog.Use{{Parameter: "alias_maps"}, use}); got != want {
			t.Errorf("%+v: got %q, want %q", use, got, want)
		}
	}
}

// TestReplace_TablesForSenders ensures that a successor gets all mail of a recipient, but the right to send as him only on request.
func TestReplace_TablesForSenders(t *testing.T) {
	t.Parallel()
	const mainCF = `
virtual_alias_maps = proxy:raft:aliases
recipient_canonical_maps = proxy:raft:canonical
sender_bcc_maps = proxy:raft:copies
smtpd_sender_login_maps = proxy:raft:logins, proxy:raft:aliases
sender_canonical_maps = proxy:raft:senders
`
	all := []string{"aliases", "canonical", "copies", "logins", "senders"}
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, hosttest.SiteMasterCF)})
	node := opstest.NewNode(t, nil)
	for _, table := range all {
		opstest.Import(t, node, table, opstest.Pairs("sales@example.com", "bob@example.com"))
	}
	relays := site.New(site.Config{Node: node.Node, Postfix: host})
	svc := service.New(service.Config{Node: node.Node, Sources: noSources{}, Relays: relays})
	desk := New(svc.Session(auth.Operator()), relays)

	for _, test := range []struct {
		request          tables.Replacement
		changed, skipped []string
	}{
		{request: tables.Replacement{New: "carol@example.com"}, changed: all[:3], skipped: all[3:]},
		{request: tables.Replacement{New: "carol@example.com", Tables: []string{"logins"}}, changed: []string{"logins"}},
		{request: tables.Replacement{Remove: true}, changed: all},
	} {
		test.request.Old = "bob@example.com"
		result, err := desk.Replace(t.Context(), test.request, service.WriteOptions{DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		var changed, skipped []string
		for _, entry := range result.Replaced.Changes {
			changed = append(changed, entry.Table)
		}
		for _, table := range result.Replaced.Skipped {
			if table.OnlyForSenders {
				skipped = append(skipped, table.Table)
			}
		}
		if !slices.Equal(changed, test.changed) || !slices.Equal(skipped, test.skipped) {
			t.Errorf("%+v changes %q, and skips %q", test.request, changed, skipped)
		}
	}
}
