package agent

import (
	"log/slog"
	"slices"
	"testing"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adopted"
	"postraft/ops/api"
	"postraft/ops/mirror"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// ignoringRelay stands for a relay whose Postfix reads no raft table.
type ignoringRelay struct{ adopted.Tracker }

func (ignoringRelay) IgnoredChangeWarnings([]string) []api.Warning {
	return []api.Warning{{Kind: api.WarnAdoptedFile}}
}

// TestFeatures_Advisers ensures that each adviser takes part in a change, and that the warnings keep their order.
func TestFeatures_Advisers(t *testing.T) {
	t.Parallel()
	postfix := &mta.Host{}
	postfix.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)})
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "aliases", opstest.Pairs())
	opstest.Import(t, node, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(t, node, "recipients", opstest.Pairs("ann@example.com", "OK"))
	opstest.Import(t, node, "transport", opstest.Pairs("left@example.com", "error:5.1.1 User unknown"))
	opstest.Alter(t, node, &fsm.Set{Table: "recipients", Change: dict.SettingsChange{MaxEntries: new(int64(1))}})

	logger := slog.New(slog.DiscardHandler)
	posts := board.Open(node.Node, "", logger)
	mirror.ManualReloads{Board: posts}.Publish([]string{"aliases"})
	relays := site.New(site.Config{Node: node.Node, Postfix: postfix})
	core := service.Config{Node: node.Node, Sources: noSources{}, Relays: relays, Board: posts, Logger: logger}
	config, _ := newServiceWithRoutes(core, requestParts{relays: relays, postfix: postfix, migrations: ignoringRelay{}})
	edits := []tables.Edit{
		{Table: "aliases", Key: []byte("info@example.com"), Value: []byte("nobody@example.com, ann@exmaple.com")},
		{Table: "domains", Key: []byte("new.example"), Value: []byte("OK")},
		{Table: "recipients", Key: []byte("left@example.com"), Value: []byte("OK")},
	}
	session := config.Service.Session(auth.Operator())

	dryRun, err := session.Batch(t.Context(), edits, service.WriteOptions{DryRun: true})
	if err != nil || len(dryRun.Review.Preview.Effects) == 0 || len(dryRun.Review.Preview.Routes) == 0 {
		t.Fatalf("the dry run has the preview %+v: %v", dryRun.Review.Preview, err)
	}
	result, err := session.Batch(t.Context(), edits, service.WriteOptions{})
	if err != nil || len(result.Review.Problems) == 0 || len(result.Review.Notices) != 1 {
		t.Errorf("got %+v, %v; want problems, and a notice about the closed mailbox", result.Review, err)
	}
	want := []api.WarningKind{api.WarnCachedRejection, api.WarnEviction, api.WarnReloadNeeded, api.WarnAdoptedFile, api.WarnFlawedEntry}
	for name, warnings := range map[string][]api.Warning{"the dry run": dryRun.Warnings, "the change": result.Warnings} {
		var kinds []api.WarningKind
		for _, warning := range warnings {
			kinds = append(kinds, warning.Kind)
		}
		if !slices.Equal(kinds, want) {
			t.Errorf("the warnings of %s are %v, want %v", name, kinds, want)
		}
	}
}
