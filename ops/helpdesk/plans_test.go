package helpdesk

import (
	"reflect"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// newDesk returns the operator's desk on a relay with hosttest.SiteMainCF, and its service.
func newDesk(t testing.TB) (*Desk, *service.Service) {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)})
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "aliases", opstest.Pairs("@old.example", "@example.com", "partner@other.example", "dave@example.com",
		"sales@example.com", "ann@example.com, Bob@Example.com", "short@example.com", "carol", "team@example.com", "sales@example.com"))
	opstest.Import(t, node, "recipients", opstest.Pairs("ann@example.com", "OK", "bob@example.com", "OK", "secret@other.example", "OK"))
	opstest.Import(t, node, "domains", opstest.Pairs("example.com", "OK", "other.example", "OK"))
	opstest.Import(t, node, "transport", opstest.Pairs())
	relays := site.New(site.Config{Node: node.Node, Postfix: host})
	svc := service.New(service.Config{Node: node.Node, Sources: noSources{}, Relays: relays})
	return New(svc.Session(auth.Operator()), relays), svc
}

type noSources struct{ service.Sources }

func (noSources) SourceOf(string) (api.SourceState, bool) { return api.SourceState{}, false }

// TestDesk_ChecksRightsItself ensures that every method that can fail does so for the zero Caller, including those that are added later.
func TestDesk_ChecksRightsItself(t *testing.T) {
	t.Parallel()
	operator, svc := newDesk(t)
	for method, call := range reflect.ValueOf(New(svc.Session(auth.Caller{}), operator.relays)).Methods() {
		_, isOfSession := reflect.TypeFor[*service.Session]().MethodByName(method.Name)
		last := method.Type.NumOut() - 1
		if isOfSession || method.Type.Out(last) != reflect.TypeFor[error]() {
			continue
		}
		var args []reflect.Value
		for param := range call.Type().Ins() {
			arg := reflect.Zero(param)
			for _, plausible := range []reflect.Value{reflect.ValueOf(t.Context()), reflect.ValueOf("t")} {
				if plausible.Type().AssignableTo(param) {
					arg = plausible
				}
			}
			args = append(args, arg)
		}
		err, _ := call.Call(args)[last].Interface().(error)
		// RecordsAt filters its records instead.
		if !api.HasKind(err, api.NoToken) && (method.Name != "RecordsAt" || !api.HasKind(err, api.NotFound)) {
			t.Errorf("%s as the zero Caller: %v", method.Name, err)
		}
	}
}

// TestPlanHoliday_KeepsCopy ensures that the copy goes where the mail goes now, and that no recipient is named twice.
func TestPlanHoliday_KeepsCopy(t *testing.T) {
	t.Parallel()
	s, _ := newDesk(t)
	for address, want := range map[string]string{
		"Ann@example.com":   "ann@example.com, bob@example.com",
		"erin@old.example":  "erin@example.com, bob@example.com",
		"sales@example.com": "ann@example.com, Bob@Example.com",
	} {
		holiday := Holiday{Table: "aliases", Address: address, To: "bob@example.com", KeepCopy: true}
		holiday.Details.Expires = time.Now().Add(time.Hour)
		if plan, err := s.PlanHoliday(t.Context(), holiday); err != nil || string(plan.Edits[0].Value) != want {
			t.Errorf("%s: got %+v, %v; want %s", address, plan.Edits, err, want)
		}
	}
}

// TestPlanRename_MovesWholeItem ensures that both values and the note move, and that no other entry is overwritten.
func TestPlanRename_MovesWholeItem(t *testing.T) {
	t.Parallel()
	s, _ := newDesk(t)
	key := []byte("short@example.com")
	details := tables.Details{Note: new("holiday"), Expires: time.Now().Add(time.Hour)}
	opstest.Execute(t, s.node, &tables.WriteEntry{Table: "aliases", Key: key, Value: []byte("dave"), Details: details})
	before := s.Item("aliases", key)

	if _, err := s.PlanRename(t.Context(), "aliases", key, []byte("Team@example.com")); !api.HasKind(err, api.Exists) {
		t.Errorf("to an existing key: %v", err)
	}
	plan, err := s.PlanRename(t.Context(), "aliases", key, []byte("Brief@example.com"))
	if err != nil {
		t.Fatal(err)
	}
	opstest.Execute(t, s.node, &tables.EditEntries{Edits: plan.Edits})
	if after := s.Item("aliases", []byte("brief@example.com")); !after.Equal(before) || s.Item("aliases", key).Current().Value != nil {
		t.Errorf("%+v has become %+v", before, after)
	}
}

// TestPlanDomainRemoval_Delegates ensures that only a caller who can remove the domain itself ends its delegations.
func TestPlanDomainRemoval_Delegates(t *testing.T) {
	t.Parallel()
	s, svc := newDesk(t)
	delegate := api.Token{Name: "owner", Write: true, Domains: []string{"other.example"}, Tables: []string{"aliases"}}
	if _, err := s.CreateToken(t.Context(), delegate); err != nil {
		t.Fatal(err)
	}
	removal, err := s.PlanDomainRemoval(t.Context(), "other.example")
	if err != nil || len(removal.Edits) != 3 || len(removal.Delegates) != 1 || removal.StaysHosted {
		t.Errorf("for an operator: %+v, %v", removal, err)
	}
	removal, err = New(svc.Session(auth.Holder(delegate)), s.relays).PlanDomainRemoval(t.Context(), "other.example")
	if err != nil || len(removal.Edits) != 1 || len(removal.Delegates) != 0 || !removal.StaysHosted {
		t.Errorf("for a delegate: %+v, %v", removal, err)
	}
}
