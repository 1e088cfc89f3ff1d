package findings_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/findings"
)

func TestReview_GroupsByCause(t *testing.T) {
	t.Parallel()
	s := checktest.Hosting()
	for i := range 1000 {
		s.More["mailboxes"] += fmt.Sprintf("\nuser%d@mail.example x", i)
	}
	for i := range 20 {
		s.More["aliases"] += fmt.Sprintf("\nlist%d@mail.example user7@mail.example", i)
	}

	deletion := s.Review(t, "mailboxes user7@mail.example").Problems
	if len(deletion) != 1 || deletion[0].Count != 20 || !strings.Contains(deletion[0].Message, "19 more") {
		t.Errorf("the deletion of a popular mailbox: %v", deletion)
	}
	catchAll := s.Review(t, "aliases @mail.example ben@mail.example")
	if len(catchAll.Problems) != 1 || !strings.Contains(catchAll.Problems[0].Message, "sample") || catchAll.Affected[0] != "amy@mail.example" {
		t.Errorf("a catch-all: %+v", catchAll)
	}
}

func TestMerge(t *testing.T) {
	t.Parallel()
	loop := api.Problem{Kind: api.AliasLoop, Table: "t", Key: "a"}
	other := api.Problem{Kind: api.AliasLoop, Table: "t", Key: "b"}
	merged := findings.Merge(api.Problems{loop.OnNodes("mx2")}, api.Problems{other, loop.OnNodes("mx1")})
	if len(merged) != 2 || !slices.Equal(merged[0].NodeNames(), []string{"mx1", "mx2"}) {
		t.Errorf("got %+v", merged)
	}
}

// TestReview_SummaryKeepsCommonCause ensures that a summary keeps its cause only if its entries can be listed under one table.
func TestReview_SummaryKeepsCommonCause(t *testing.T) {
	t.Parallel()
	for otherTable, wantCauses := range map[string]int{"aliases": 1, "canonical": 0} {
		s := checktest.Hosting()
		s.More["mailboxes"] += "\ngone@mail.example x"
		s.More[otherTable] += "\nother@mail.example gone@mail.example"
		for i := range 6 {
			s.More["aliases"] += fmt.Sprintf("\nlist%d@mail.example gone@mail.example", i)
		}
		if problems := s.Review(t, "mailboxes gone@mail.example").Problems; len(problems) != 1 || len(problems[0].Causes()) != wantCauses {
			t.Errorf("with an entry in %s: got %+v, want one problem with %d causes", otherTable, problems, wantCauses)
		}
	}
}
