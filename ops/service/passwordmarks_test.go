package service_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

const smartHost = "[smtp.example.com]"

// A retiredSite has the table "logins", in which its Postfix has looked up passwords until recently.
type retiredSite struct {
	t       *testing.T
	node    tables.Node
	service *service.Service

	passwordChange uint64 // the raft index of the last change of the password
}

func newRetiredSite(t *testing.T) *retiredSite {
	s := &retiredSite{t: t, node: opstest.NewNode(t, nil)}
	dir := hosttest.PostfixConfig(t, "smtp_sasl_password_maps = proxy:raft:logins\n", hosttest.SiteMasterCF)
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: dir})
	relays := site.New(site.Config{Node: s.node.Node, Postfix: host})
	s.service = service.New(service.Config{Node: s.node.Node, Sources: withoutSources{}, Relays: relays})

	relays.View(t.Context())
	opstest.Alter(t, s.node, &fsm.Drop{Table: "t"}) // The node starts with this table.
	opstest.Import(t, s.node, "logins", opstest.Pairs(smartHost, "relay:first"))
	edit := tables.Edit{Table: "logins", Key: []byte(smartHost), Value: []byte("relay:second")}
	opstest.Execute(t, s.node, &tables.EditEntries{Edits: []tables.Edit{edit}})
	s.passwordChange = s.index()

	hosttest.WriteOldFile(t, filepath.Join(dir, "main.cf"), "myhostname = mx.example.com\n", 0o644)
	if uses := relays.View(t.Context()).Uses("logins"); len(uses) > 0 {
		t.Fatalf("the table still has the uses %v", uses)
	}
	return s
}

func (s *retiredSite) index() uint64 {
	return s.node.FSM().State().Index
}

func (s *retiredSite) operator() *service.Session {
	return s.service.Session(auth.Operator())
}

// desk returns a session of a token that names no tables.
func (s *retiredSite) desk() *service.Session {
	return s.service.Session(auth.Holder(api.Token{Name: "desk", Write: true, Manage: true}))
}

func (s *retiredSite) rename(from, to string) {
	opstest.Alter(s.t, s.node, &fsm.Rename{Table: from, To: to})
}

func (s *retiredSite) drop() {
	opstest.Alter(s.t, s.node, &fsm.Drop{Table: "logins"})
}

func (s *retiredSite) importOrdinary(table string) {
	opstest.Import(s.t, s.node, table, opstest.Pairs("ann@example.com", "ann"))
}

func (s *retiredSite) restorePassword() {
	if _, err := s.operator().RestoreTable(s.t.Context(), "logins", s.passwordChange, service.WriteOptions{}); err != nil {
		s.t.Fatal(err)
	}
}

// TestPasswords_AfterLastUse ensures that a token sees exactly the tables without passwords, whatever has happened since their last use.
func TestPasswords_AfterLastUse(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		steps   func(s *retiredSite)
		hidden  []string
		visible []string
	}{
		"nothing": {
			steps:  func(*retiredSite) {},
			hidden: []string{"logins"},
		},
		"renamed twice": {
			steps: func(s *retiredSite) {
				s.rename("logins", "old")
				s.rename("old", "older")
			},
			hidden: []string{"older"},
		},
		"renamed and back": {
			steps: func(s *retiredSite) {
				s.rename("logins", "old")
				s.desk().TableNames()
				s.rename("old", "logins")
			},
			hidden: []string{"logins"},
		},
		"another table takes the name": {
			steps: func(s *retiredSite) {
				s.importOrdinary("staged")
				s.rename("logins", "old")
				s.rename("staged", "logins")
			},
			hidden:  []string{"old"},
			visible: []string{"logins"},
		},
		"dropped and imported": {
			steps: func(s *retiredSite) {
				s.drop()
				s.importOrdinary("logins")
			},
			visible: []string{"logins"},
		},
		"drop undone": {
			steps: func(s *retiredSite) {
				s.drop()
				if _, err := s.operator().Undo(s.t.Context(), tables.UndoChange{Index: s.index()}, service.WriteOptions{}); err != nil {
					s.t.Fatal(err)
				}
			},
			hidden: []string{"logins"},
		},
		"dropped and restored": {
			steps: func(s *retiredSite) {
				s.drop()
				opstest.Execute(s.t, s.node, &tables.RestoreTable{Table: "logins", Index: s.passwordChange})
			},
			hidden: []string{"logins"},
		},
		"restored over a new table": {
			steps: func(s *retiredSite) {
				s.drop()
				s.importOrdinary("logins")
				s.restorePassword()
			},
			hidden: []string{"logins"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newRetiredSite(t)
			test.steps(s)
			if got := s.desk().TableNames(); !slices.Equal(got, test.visible) {
				t.Errorf("the token sees %q, want %q", got, test.visible)
			}
			for _, table := range test.hidden {
				named := s.service.Session(auth.Holder(api.Token{Name: "rotation", Tables: []string{table}}))
				purpose, err := named.Purpose(t.Context(), table)
				if err != nil || !purpose.HoldsPasswords || len(purpose.UsedBy) > 0 {
					t.Errorf("a token for %s gets the purpose %+v: %v", table, purpose, err)
				}
			}
		})
	}
}

// TestPasswords_HistoryOfDroppedTable ensures that a new table does not open the history of a table of passwords with the same name.
func TestPasswords_HistoryOfDroppedTable(t *testing.T) {
	t.Parallel()
	s := newRetiredSite(t)
	s.drop()
	dropped := s.index()
	s.importOrdinary("logins")

	history, err := s.desk().History("logins", []byte(smartHost))
	if err != nil || len(history.Events)+len(history.Versions) > 0 {
		t.Errorf("the token gets the history %+v: %v", history, err)
	}
	changes, err := s.desk().Changes(tables.Filter{Table: "logins"})
	if err != nil || len(changes) == 0 || changes[len(changes)-1].Index <= dropped {
		t.Errorf("the token gets the changes %+v: %v", changes, err)
	}
	if _, isKnown := s.desk().DigestAt("logins", s.passwordChange); isKnown {
		t.Error("the token gets the digest of the passwords")
	}
	if history, err := s.operator().History("logins", []byte(smartHost)); err != nil || len(history.Events) == 0 {
		t.Errorf("an operator gets the history %+v: %v", history, err)
	}

	dryRun := service.WriteOptions{DryRun: true}
	if _, err := s.desk().RestoreTable(t.Context(), "logins", s.passwordChange, dryRun); !errors.Is(err, opresult.ErrForgotten) {
		t.Errorf("a restore: got %v, want a refusal", err)
	}
	for _, index := range []uint64{s.passwordChange, dropped} {
		if _, err := s.desk().Undo(t.Context(), tables.UndoChange{Index: index}, dryRun); !errors.Is(err, opresult.ErrForgotten) {
			t.Errorf("the undo of change %d: got %v, want a refusal", index, err)
		}
	}

	yield := func(tables.Event) error { return errors.New("got an event") }
	idle := func(uint64) error { return errors.New("got no event") }
	if err := s.desk().Node().Watch(t.Context(), "logins", new(s.passwordChange-1), yield, idle); !errors.Is(err, opresult.ErrForgotten) {
		t.Errorf("a watch from before the drop: got %v, want a refusal", err)
	}

	s.rename("logins", "other")
	history, err = s.desk().History("other", []byte(smartHost))
	if err != nil || len(history.Events) > 0 {
		t.Errorf("after a rename, the token gets the history %+v: %v", history, err)
	}
}

// TestPasswords_InRebuiltCluster ensures that a table of passwords is hidden in a cluster that knows it only from a snapshot file.
func TestPasswords_InRebuiltCluster(t *testing.T) {
	t.Parallel()
	old := newRetiredSite(t)
	var file bytes.Buffer
	if err := old.service.SaveSnapshot(t.Context(), &file); err != nil {
		t.Fatal(err)
	}

	rebuilt := newSite(t, "")
	if _, err := rebuilt.RestoreSnapshot(t.Context(), &file, []string{"logins"}, service.WriteOptions{}); err != nil {
		t.Fatal(err)
	}
	desk := service.New(rebuilt.config).Session(auth.Holder(api.Token{Name: "desk"}))
	if names := desk.TableNames(); slices.Contains(names, "logins") || len(names) == 0 {
		t.Errorf("the token sees %q", names)
	}
}
