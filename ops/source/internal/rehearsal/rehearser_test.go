package rehearsal

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
)

// TestRehearser ensures that nothing is promised before a rehearsal, and that the promise ends when a copy loses its answers.
func TestRehearser(t *testing.T) {
	testkit.Slow(t)
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, masterCF)})
	node := opstest.NewNode(t, nil)
	instance, err := host.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	subject := Subject{Instance: instance, Databases: map[string][]string{"the database": {boxes}}}

	var hasLostAnswers atomic.Bool
	rehearser := New(Config{
		Subjects: func(context.Context) []Subject { return []Subject{subject} },
		State:    func() *fsm.State { return node.FSM().State() },
		Copies: scriptedCopy{suspect: boxes, answer: func(key string) (fallback.Answer, error) {
			if hasLostAnswers.Load() {
				return fallback.Answer{}, dict.ErrRetry
			}
			return likeServer(key)
		}},
		HasUntestedEdit: func(string) bool { return false },
	})
	says := func(want string) error {
		dependencies := []api.Dependency{{Without: "the database"}}
		rehearser.AddTo(dependencies, subject)
		if got := dependencies[0].String(); !strings.Contains(got, want) {
			return errors.New(got)
		}
		return nil
	}

	if err := says("not known: the rehearsal has not finished"); err != nil {
		t.Errorf("before the first rehearsal: %v", err)
	}
	hosttest.RunJobs(t, rehearser.Run)
	testkit.Eventually(t, "the promise", func() error { return says("mail to existing recipients is accepted") })

	hasLostAnswers.Store(true)
	opstest.Import(t, node, "copy", opstest.Pairs("key", "value"))
	wait.Wake(rehearser.wakeCh) // This only saves the wait for the next check.
	testkit.Eventually(t, "the obstacle", func() error { return says("mail is deferred because of " + boxes) })
}

// TestRehearser_UncommittedTail ensures that no rehearsal takes place while lookups wait for a leader.
func TestRehearser_UncommittedTail(t *testing.T) {
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, masterCF)})
	instance, err := host.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer instance.Close()
	machine := fsm.New(fsm.Options{})
	creation := fsm.EncodeCommand(&fsm.Command{ID: fsm.WriteID{Seq: 1}, Body: &fsm.Create{Table: "aliases", Type: dict.TypeHash}})
	machine.SetUncommittedTail([]*fsm.LogEntry{{Index: 1, Term: 1, Data: creation}})

	rehearser := New(Config{
		State:           machine.State,
		Copies:          scriptedCopy{suspect: boxes, answer: likeServer},
		HasUntestedEdit: func(string) bool { return false },
	})
	if made := rehearser.renew(t.Context(), Subject{Instance: instance, Databases: map[string][]string{"the database": {boxes}}}); made != nil {
		t.Errorf("there is a report: %+v", made.results)
	}
}

// TestRehearser_ContradictsWithPresentAnswers ensures that a row which changes during a rehearsal does not dispute the copy that has
// followed it, and that nothing is attributed to a server that has not answered.
func TestRehearser_ContradictsWithPresentAnswers(t *testing.T) {
	queryFor := func(key string) route.Query { return route.Query{Table: "proxy:" + boxes, Key: key} }
	made := &report{answers: newAnswerCache(), differences: differences{}}
	for _, key := range []string{"New@example.com", "gone@example.com", "fails@example.com", "failed@example.com", "unasked@example.com"} {
		made.differences.add(boxes, queryFor(key))
	}
	made.answers.answers = map[route.Query]cachedAnswer{
		queryFor("New@example.com"):    {answer: route.Answer{Found: false}},
		queryFor("gone@example.com"):   {answer: route.Answer{Found: false}},
		queryFor("fails@example.com"):  {answer: route.Answer{Found: false}},
		queryFor("failed@example.com"): {err: dict.ErrRetry},
	}
	server := func(query route.Query) (route.Answer, error) {
		switch query.Key {
		case "New@example.com":
			return route.Answer{Found: true, Value: "OK"}, nil
		case "fails@example.com":
			return route.Answer{}, dict.ErrRetry
		default:
			return route.Answer{Found: false}, nil
		}
	}

	copies := scriptedCopy{contradicted: map[string]fallback.Answer{}}
	New(Config{Copies: copies}).contradictCopies(t.Context(), made, server, func() {})
	want := map[string]fallback.Answer{"new@example.com": {Found: true, Value: "OK"}, "gone@example.com": {Found: false}}
	if !maps.Equal(copies.contradicted, want) {
		t.Errorf("got %+v, want %+v", copies.contradicted, want)
	}
	if remembered := made.answers.answers[queryFor("New@example.com")]; !remembered.answer.Found {
		t.Error("the next report would use the outdated answer")
	}
}

// TestRehearser_SparesDatabase ensures that no table of a database is looked up on its server while the login may be refused.
func TestRehearser_SparesDatabase(t *testing.T) {
	const aliases, elsewhere = "mysql:/aliases.cf", "ldap:/elsewhere.cf"
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, mainCF, masterCF))
	if err != nil {
		t.Fatal(err)
	}
	subject := Subject{Databases: map[string][]string{"the database": {aliases, boxes}, "the directory": {elsewhere}}}
	for name, test := range map[string]struct {
		failing, edited string
		wantLookups     bool
	}{
		"all is well":                       {wantLookups: true},
		"its reader fails":                  {failing: boxes},
		"the reader of another table fails": {failing: aliases},
		"its file was edited":               {edited: boxes},
		"another table's file was edited":   {edited: aliases},
		"another database is in trouble":    {failing: elsewhere, edited: elsewhere, wantLookups: true},
	} {
		t.Run(name, func(t *testing.T) {
			copies := scriptedCopy{answer: likeServer, suspect: test.failing}
			rehearser := New(Config{Copies: copies, HasUntestedEdit: func(table string) bool { return table == test.edited }})
			lookups := 0
			server := func(query route.Query) (route.Answer, error) {
				if dict.TrimProxy(query.Table) == boxes {
					lookups++
				}
				answer, err := likeServer(query.Key)
				return route.Answer{Found: answer.Found, Value: answer.Value}, err
			}
			s := site{
				Setup:         mta.Setup{Config: loaded.Config},
				state:         fsm.New(fsm.Options{}).State(),
				copies:        copies,
				nonRaftTracer: route.Tracer{Lookup: server},
				differences:   differences{},
				spared:        rehearser.tablesToSpare(subject),
			}
			s.rehearse(s.sampleMessages(), []string{boxes})
			if hasLookups := lookups > 0; hasLookups != test.wantLookups {
				t.Errorf("the server got %d lookups, want some: %t", lookups, test.wantLookups)
			}
		})
	}
}

// TestRehearser_RefusedLogin ensures that a report is kept while mail is deferred for a refused login. A new one would say that no mail
// flows in an outage, and would remain after the login has been corrected.
func TestRehearser_RefusedLogin(t *testing.T) {
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, masterCF)})
	instance, err := host.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer instance.Close()
	subject := Subject{Instance: instance, Databases: map[string][]string{"the database": {boxes}}, IsLoginRefused: true}

	rehearser := New(Config{})
	outdated := &report{}
	rehearser.reports[instance.Config.Dir()] = outdated
	if rehearser.renew(t.Context(), subject) != outdated {
		t.Error("the rehearsal was repeated")
	}
}
