package rehearsal

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/relay/mta"
)

// TestRehearser ensures that nothing is promised before a rehearsal, and that the promise ends when a copy loses its answers.
func TestRehearser(t *testing.T) {
	testkit.Slow(t)
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: opstest.PostfixConfig(t, mainCF, masterCF)})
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
		Copies: scriptedCopy{isSuspect: true, answer: func(key string) (fallback.Answer, error) {
			if hasLostAnswers.Load() {
				return fallback.Answer{}, dict.ErrRetry
			}
			return likeServer(key)
		}},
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
	opstest.RunJobs(t, rehearser.Run)
	testkit.Eventually(t, "the promise", func() error { return says("known mail flows") })

	hasLostAnswers.Store(true)
	opstest.Import(t, node, "copy", opstest.Pairs("key", "value"))
	rehearser.wake() // This only saves the wait for the next check.
	testkit.Eventually(t, "the obstacle", func() error { return says("mail is deferred because of " + boxes) })
}
