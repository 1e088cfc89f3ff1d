package main

import (
	"fmt"
	"io"
)

// A summary collects the median ratios of separate runs of a scenario. They differ more than the rounds of one run do, because each
// run has new processes and files.
type summary struct {
	names   []string // in the order of their first appearance
	medians map[string][]float64
}

func newSummary() *summary {
	return &summary{medians: map[string][]float64{}}
}

// add records the ratios of the rounds of one run.
func (s *summary) add(name string, ratios []float64) {
	if s.medians[name] == nil {
		s.names = append(s.names, name)
	}
	s.medians[name] = append(s.medians[name], median(ratios))
}

// print prints the ratios that have more than one run.
func (s *summary) print(out io.Writer) {
	for _, name := range s.names {
		if runs := s.medians[name]; len(runs) > 1 {
			fmt.Fprintf(out, "Over %d runs: %s against %s\n", len(runs), formatRatios(runs), name)
		}
	}
}
