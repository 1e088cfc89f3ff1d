package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A fault is one kind of fault, such as "kill". draw chooses its details, such as the node and the duration, with r alone. So
// the same seed gives the same steps. If the leader is to be the victim, the fault finds out who leads when it begins.
type fault struct {
	name   string
	kind   kind
	weight int
	draw   func(r *rand.Rand) act
}

// A kind is a group of faults. Faults of different kinds can come at the same time, but none together with one of kind alone.
type kind string

const (
	ofProcess kind = "process"
	ofNetwork kind = "network"
	ofDisk    kind = "disk"
	ofClock   kind = "clock"
	alone     kind = "alone"
)

// An act is a fault with all details chosen. run begins the fault, waits, and ends it.
type act struct {
	what string
	run  func(ctx context.Context, l *load) error
}

// A step has one or two faults at about the same time. After it, the cluster must heal.
type step struct {
	calm  time.Duration // pause before the faults
	names []string
	acts  []act
	delay []time.Duration // before each act
}

func (s step) String() string {
	var words []string
	for i, a := range s.acts {
		words = append(words, fmt.Sprintf("%s (%s) after %v", s.names[i], a.what, s.delay[i]))
	}
	return strings.Join(words, " and ")
}

// A plan chooses the steps at random. It begins with the required faults, each of which comes once.
type plan struct {
	r        *rand.Rand
	faults   []fault
	required []fault // those that have not come yet
}

func newPlan(seed uint64, faults []fault, required []string) *plan {
	p := &plan{r: rand.New(rand.NewPCG(seed, 77)), faults: faults}
	for _, f := range faults {
		if slices.Contains(required, f.name) {
			p.required = append(p.required, f)
		}
	}
	return p
}

func (p *plan) next() step {
	s := step{calm: randomDuration(p.r, 200*time.Millisecond, 2*time.Second)}
	candidates := p.faults
	want := 1 + p.r.IntN(5)/3
	if len(p.required) > 0 {
		candidates = slices.Clone(p.required)
		want = 2 // Pairs shorten the run.
	}

	used := map[kind]bool{}
	for len(s.acts) < want {
		f := p.pick(candidates, used)
		if f == nil {
			break
		}
		s.names = append(s.names, f.name)
		s.acts = append(s.acts, f.draw(p.r))
		s.delay = append(s.delay, randomDuration(p.r, 0, 2*time.Second))
		used[f.kind] = true
	}
	s.delay[0] = 0
	p.required = slices.DeleteFunc(p.required, func(f fault) bool { return slices.Contains(s.names, f.name) })
	return s
}

// TestPlan_BeginsWithRequiredFaults ensures that no seed leaves out a required fault.
func TestPlan_BeginsWithRequiredFaults(t *testing.T) {
	required := []string{"clock", "isolate", "kill", "leave", "power-cut-all"}
	for seed := range uint64(100) {
		p := newPlan(seed, allowedFaults(means{namespaces: true, disks: true, clocks: true}), required)
		var got []string
		for len(p.required) > 0 {
			got = append(got, p.next().names...)
		}
		slices.Sort(got)
		if !slices.Equal(got, required) {
			t.Errorf("seed %d begins with %q, want %q", seed, got, required)
		}
	}
}

// pick chooses a candidate that can come together with faults of the kinds in used. It returns nil if there is none.
func (p *plan) pick(candidates []fault, used map[kind]bool) *fault {
	var fit []*fault
	sum := 0
	for i := range candidates {
		f := &candidates[i]
		if used[alone] || used[f.kind] || f.kind == alone && len(used) > 0 {
			continue
		}
		fit = append(fit, f)
		sum += f.weight
	}
	if len(fit) == 0 {
		return nil
	}
	at := p.r.IntN(sum)
	for _, f := range fit {
		if at -= f.weight; at < 0 {
			return f
		}
	}
	return nil
}

// randomDuration returns a random duration in whole milliseconds.
func randomDuration(r *rand.Rand, least, most time.Duration) time.Duration {
	return (least + time.Duration(r.Int64N(int64(most-least)+1))).Truncate(time.Millisecond)
}

// A victim says which node a fault is for: the leader, a follower, or a certain node.
type victim struct {
	leader bool
	number int // of a follower, or of any node
	any    bool
}

func drawVictim(r *rand.Rand) victim {
	switch r.IntN(5) {
	case 0, 1:
		return victim{leader: true}
	case 2:
		return victim{any: true, number: r.IntN(nodeCount)}
	}
	return victim{number: r.IntN(nodeCount - 1)}
}

func (v victim) String() string {
	switch {
	case v.leader:
		return "the leader"
	case v.any:
		return fmt.Sprintf("n%d", v.number+1)
	}
	return fmt.Sprintf("follower %d", v.number+1)
}

// find returns the node that has this role now.
func (v victim) find(ctx context.Context, s *site) *node {
	if v.any {
		return s.nodes[v.number]
	}
	lead := s.leader(ctx)
	if v.leader {
		return lead
	}
	at := v.number
	for _, n := range s.nodes {
		if n == lead {
			continue
		}
		if at == 0 {
			return n
		}
		at--
	}
	return lead
}

// randomNodes returns the numbers of count random nodes.
func randomNodes(r *rand.Rand, count int) []int { return r.Perm(nodeCount)[:count] }

func namesOf(numbers []int) string {
	var names []string
	for _, i := range numbers {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	return strings.Join(names, " ")
}
