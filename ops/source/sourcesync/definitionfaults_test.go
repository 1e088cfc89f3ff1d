package sourcesync

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cluster"
)

// TestDefinitionFaults ensures that an unfinished edit names the nodes that lack it, whether or not it has begun on the reader.
func TestDefinitionFaults(t *testing.T) {
	// Each state has the digests of n1, n2 and n3, and then the one in effect. n1 is the reader.
	for states, want := range map[string]string{
		"aaaa baab":           "n2 and n3 still have the previous query for table t",
		"aaaa abaa":           "n1 and n3 still have the previous query for table t",
		"aaaa abaa bbab":      "n3 still has the previous query for table t",
		"aaaa abaa abba bbba": "",
		"aaaa abaa aaaa":      "",
		"abaa":                "the source of table t is defined differently on n2",
	} {
		var edits definitionEdits
		var current atomic.Pointer[site]
		var got string
		for state := range strings.FieldsSeq(states) {
			shared := sharedSource{table: "t", assignment: assignment{Reader: "n1", Digest: state[3:]}}
			for i, digest := range state[:3] {
				name := fmt.Sprint("n", i+1)
				shared.definers = append(shared.definers, definer{
					Server:       cluster.Server{ID: name, Name: name},
					sourceReport: sourceReport{Database: "mail", Digest: string(digest)},
				})
			}
			current.Store(&site{sources: map[string]sharedSource{"t": shared}})
			_, replaced := edits.observe(&current)
			got = ""
			for _, f := range shared.definitionFaults(replaced["t"]) {
				got += f.Effect
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", states, got, want)
		}
	}
}
