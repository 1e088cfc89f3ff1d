package service_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// cpuOf returns the CPU time that this process uses for some work.
func cpuOf(b *testing.B, work func()) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	runtime.GC()
	start := used()
	work()
	return used() - start
}

func cpuOfApply(b *testing.B, s *service.Session, name, text string) (cost time.Duration, reply api.ApplyReply, err error) {
	cost = cpuOf(b, func() { reply, _, err = s.Apply(b.Context(), &additions{name, text}, service.ApplyRequest{}) })
	return cost, reply, err
}

// reportRatio compares the costs of one round.
func reportRatio(b *testing.B, cost, peer time.Duration, limit float64) {
	ratio := float64(cost) / float64(peer)
	b.ReportMetric(ratio, "ratio")
	b.ReportMetric(float64(cost.Milliseconds()), "cpu-ms")
	if ratio > limit {
		b.Errorf("it takes %v instead of %v, want at most %g times as long", cost, peer, limit)
	}
}

func BenchmarkApply_Notes(b *testing.B) {
	compareNotes(b, func(s *service.Session, table, text string) error {
		_, _, err := s.Apply(b.Context(), &additions{table, text}, service.ApplyRequest{})
		return err
	})
}

func BenchmarkImport_Notes(b *testing.B) {
	compareNotes(b, func(s *service.Session, table, text string) error {
		req := service.NewImportRequest(table, tables.ImportOptions{})
		req.Format.Notes = true
		parsed, err := s.ParseText(b.Context(), req, strings.NewReader(text))
		if err != nil {
			return err
		}
		_, err = s.ImportText(b.Context(), req, parsed)
		return err
	})
}

// compareNotes compares a change of 100,000 entries that have notes with one of entries that have none.
//
// Each side counts with its cheapest round. Every few seconds the node writes a snapshot with the history of both tables, which costs more
// than a change without notes. A sum would charge that to whichever side happens to be running.
func compareNotes(b *testing.B, write func(s *service.Session, table, text string) error) {
	const entry = "u%[1]d@example.com v%[2]d-%[1]d@example.net\n"
	for name, comment := range map[string]string{"same-notes": "# ticket %[1]d\n", "new-notes": "# ticket %[1]d, revision %[2]d\n"} {
		b.Run(name, func(b *testing.B) {
			s := service.New(service.Config{Node: opstest.NewNode(b, nil).Node, Sources: withoutSources{}}).Session(auth.Operator())
			version := 0
			deploy := func(table, format string) time.Duration {
				version++
				var text strings.Builder
				for i := range 100_000 {
					fmt.Fprintf(&text, format, i, version)
				}
				return cpuOf(b, func() {
					if err := write(s, table, text.String()); err != nil {
						b.Fatal(err)
					}
				})
			}
			deploy("plain", entry)
			deploy("noted", comment+entry)
			var without, with []time.Duration
			round := func() {
				without = append(without, deploy("plain", entry))
				with = append(with, deploy("noted", comment+entry))
			}
			// By default the loop runs only once, which is too little on a busy machine.
			const extraRounds = 8
			for range extraRounds {
				round()
			}
			for b.Loop() {
				round()
			}
			reportRatio(b, slices.Min(with), slices.Min(without), 4)
		})
	}
}

// BenchmarkApply_CIDRDrift compares the refusal to repeat an undone deployment of 10,000 networks with that deployment.
func BenchmarkApply_CIDRDrift(b *testing.B) {
	s := service.New(service.Config{Node: opstest.NewNode(b, nil).Node, Sources: withoutSources{}}).Session(auth.Operator())
	var applies, refusals time.Duration
	for round := 0; b.Loop(); round++ {
		name := fmt.Sprint("list", round, ".cidr")
		var text strings.Builder
		var cost time.Duration
		var reply api.ApplyReply
		var err error
		for version := range 10 {
			text.Reset()
			for i := 100 * version; i < 100*version+10_000; i++ {
				fmt.Fprintf(&text, "10.0.%d.%d REJECT\n", i/256, i%256)
			}
			cost, reply, err = cpuOfApply(b, s, name, text.String())
			if err != nil {
				b.Fatal(err)
			}
		}
		applies += cost
		if _, err := s.Undo(b.Context(), tables.UndoChange{Index: reply.Index}, service.WriteOptions{}); err != nil {
			b.Fatal(err)
		}
		cost, _, err = cpuOfApply(b, s, name, text.String())
		if !api.HasKind(err, api.Changed) {
			b.Fatalf("want a refusal, got %v", err)
		}
		refusals += cost
	}
	reportRatio(b, refusals/time.Duration(b.N), applies/time.Duration(b.N), 3)
}
