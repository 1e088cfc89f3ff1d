package tables

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// generations are the contents of a table, one after the other: each has other values for some or all keys, a key of
// its own, and not that of the one before.
type generations struct {
	number int
	of     []int // the generation of each key's value
}

func (g *generations) next(all bool) {
	g.number++
	for i := range g.of {
		if all || i%10 == g.number%10 {
			g.of[i] = g.number
		}
	}
}

// valueOf returns the value of a generation. Fewer entries have longer values, so that they still fill several chunks.
func valueOf(generation int) string {
	return fmt.Sprintf("mailbox of generation %0*d", testkit.Size(150, 1), generation)
}

func (g *generations) text() string {
	var b strings.Builder
	for i, n := range g.of {
		fmt.Fprintf(&b, "user%06d@example.com\t%s\n", i, valueOf(n))
	}
	fmt.Fprintf(&b, "zz-only-%d\tyes\n", g.number)
	return b.String()
}

// A sight is what one node has shown of the table in a round.
type sight struct {
	r        *clitest.Node
	old, new string // digests
	key      []byte // with another value in each of the two
	value    string // the new one
	seen     bool   // the new table
}

// look fails the test where the node shows a mixture, goes back, or does not find what is in both tables. A node
// that is down shows nothing.
func (s *sight) look(ctx context.Context) error {
	c := s.r.Admin(2 * time.Second)
	info, err := c.Table(ctx, "t")
	var e *api.Error
	switch {
	case err == nil && info.Digest == s.new:
		s.seen = true
	case err == nil && info.Digest == s.old && !s.seen:
	case err == nil:
		return fmt.Errorf("%s shows digest %s, after the new one: %v; old %s, new %s", s.r.Name, info.Digest, s.seen, s.old, s.new)
	case errors.As(err, &e) && e.Kind == api.NotFound:
		return fmt.Errorf("%s has no table", s.r.Name)
	}
	v, err := c.Get(ctx, "t", s.key, true, false)
	switch {
	case err != nil:
	case !v.Found:
		return fmt.Errorf("%s does not find %s", s.r.Name, s.key)
	case string(v.Value) == s.value:
		s.seen = true
	case s.seen:
		return fmt.Errorf("%s shows %q for %s after the new table", s.r.Name, v.Value, s.key)
	}
	return nil
}

// TestImport_Killed ensures that an import of several chunks whose client, agent or leader is killed at any instant
// leaves the old table or the new one on all nodes, that no reader sees a mixture, and that running it again finishes it.
// POSTRAFT_KILL_ROUNDS and POSTRAFT_KILL_SEED choose how many times, and when.
func TestImport_Killed(t *testing.T) {
	t.Parallel()
	rounds, seed := 3, uint64(time.Now().UnixNano())
	for variable, set := range map[string]func(uint64){
		"POSTRAFT_KILL_ROUNDS": func(v uint64) { rounds = int(v) }, "POSTRAFT_KILL_SEED": func(v uint64) { seed = v },
	} {
		if v, err := strconv.ParseUint(os.Getenv(variable), 10, 64); err == nil {
			set(v)
		}
	}
	t.Logf("POSTRAFT_KILL_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	relays := clitest.StartRelays(t, 3)
	file := filepath.Join(t.TempDir(), "source")
	g := &generations{of: make([]int, testkit.Size(3000, 20_000))}
	write := func() {
		t.Helper()
		if err := os.WriteFile(file, []byte(g.text()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// agree waits until all nodes have a table, and returns its digest.
	agree := func(what string, want ...string) (digest string) {
		t.Helper()
		testkit.Eventually(t, what, func() error {
			for i, r := range relays {
				info, err := r.Admin(2*time.Second).Table(t.Context(), "t")
				if err != nil {
					return fmt.Errorf("%s: %w", r.Name, err)
				}
				if i > 0 && info.Digest != digest {
					return fmt.Errorf("%s has digest %s, another node %s", r.Name, info.Digest, digest)
				}
				digest = info.Digest
			}
			for _, w := range want {
				if digest == w {
					return nil
				}
			}
			if want != nil {
				return fmt.Errorf("all have digest %s, want one of %q", digest, want)
			}
			return nil
		})
		return digest
	}
	write()
	began := time.Now()
	relays[0].OK("--timeout", "50s", "table", "import", "t", file)
	whole := time.Since(began)
	old := agree("all have the first table")
	outcomes := map[string]int{}
	for round := range rounds {
		all := random.IntN(3) > 0
		g.next(all)
		write()
		next := packed.DigestOf(func(yield func(k, v []byte) bool) {
			for line := range strings.Lines(g.text()) {
				k, v, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
				if !yield([]byte(k), []byte(v)) {
					return
				}
			}
		}).String()
		local := relays[random.IntN(3)]
		victim := []string{"client", "local agent", "leader"}[(round+int(seed%3))%3]
		leader := relays[0]
		local.WaitFor("there is a leader", func(s map[string]any) bool {
			for _, r := range relays {
				if s["leader"] == r.Name {
					leader = r
				}
			}
			return s["leader"] != ""
		})
		at := time.Duration(random.Int64N(int64(whole) * 5 / 2))
		what := fmt.Sprintf("round %d, all %v, through %s, %s killed after %v", round, all, local.Name, victim, at)
		key := g.number % 10
		ctx, cancel := context.WithCancel(t.Context())
		var looking sync.WaitGroup
		for _, r := range relays {
			s := &sight{r: r, old: old, new: next, key: fmt.Appendf(nil, "user%06d@example.com", key),
				value: valueOf(g.number)}
			looking.Go(func() {
				tick := time.NewTicker(testkit.Size(25*time.Millisecond, 5*time.Millisecond)) // three of them, and the agents, share the machine
				defer tick.Stop()
				for ctx.Err() == nil {
					<-tick.C
					if err := s.look(ctx); err != nil && ctx.Err() == nil {
						t.Errorf("%s: %v", what, err)
						return
					}
				}
			})
		}
		client := clitest.StartChild(t, []string{"POSTRAFT_RUN_DIR=" + local.RunDir}, "--timeout", "50s", "table", "import", "t", file)
		time.Sleep(at)
		switch victim {
		case "client":
			client.End(syscall.SIGKILL)
		case "local agent":
			local.Kill()
			local.Start()
		case "leader":
			leader.Kill()
			leader.Start()
		}
		code := client.Exit()
		// An agent that is killed before it was asked is not there, or breaks off before there is an import.
		if gone := victim == "local agent" || leader == local; victim != "client" && code != cli.ExitOK &&
			!(gone && (code == cli.ExitNoAgent || code == cli.ExitTempFail)) {
			t.Errorf("%s: the import ended with %d: %s", what, code, client.Out.String())
		}
		now := agree(what+": all have the old table or the new one", old, next)
		if code == cli.ExitOK && now != next {
			t.Errorf("%s: the import says it is done, and all have the old table", what)
		}
		outcomes[fmt.Sprintf("%s killed, then new %v", victim, now == next)]++
		if r := local.Run("--timeout", "50s", "table", "import", "t", file); r.Code != cli.ExitOK {
			t.Errorf("%s: running it again: %+v", what, r)
		}
		old = agree(what+": running it again finishes it", next)
		cancel()
		looking.Wait()
		if t.Failed() {
			break
		}
	}
	t.Logf("%d rounds, the first import took %v: %v", rounds, whole, outcomes)
}
