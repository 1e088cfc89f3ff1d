package service_test

import (
	"io"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/service"
)

// additions is a Directory with tables of the site, each with more lines. It has alternating names and lines.
type additions []string

func (a *additions) Next() (string, io.Reader, error) {
	if len(*a) == 0 {
		return "", nil, io.EOF
	}
	name, lines := (*a)[0], (*a)[1]
	*a = (*a)[2:]
	return name, strings.NewReader(siteTables[name] + "\n" + lines + "\n"), nil
}

func TestApply_IsCheckedAsAWhole(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	for _, table := range []string{"aliases", "domains", "recipients"} {
		s.setPolicy(table, dict.RefuseProblems)
	}
	const alias = "info@new.example zoe@new.example"
	_, _, err := s.Apply(t.Context(), &additions{"aliases", alias, "domains", "new.example OK"}, service.ApplyRequest{})
	if err == nil || api.Classify(err).Reason != api.ReasonProblems {
		t.Fatalf("an alias to a missing recipient of the new domain gives: %v", err)
	}
	complete := &additions{"aliases", alias, "domains", "new.example OK", "recipients", "zoe@new.example OK"}
	reply, _, err := s.Apply(t.Context(), complete, service.ApplyRequest{})
	if err != nil || !reply.Changed || summarize(reply.Review) != "" {
		t.Errorf("%v: %+v", err, reply)
	}
}

func TestApply_WarnsOfStrayFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t, "relocated_maps = proxy:raft:moved\n")
	const line = "gone@example.com new@far.test"
	reply, _, err := s.Apply(t.Context(), &additions{"aliases", "", "aliases.bak", line, "moved", line}, service.ApplyRequest{DryRun: true})
	if err != nil || len(reply.Warnings) != 1 || !strings.Contains(reply.Warnings[0], "aliases.bak") {
		t.Errorf("%v: %q", err, reply.Warnings)
	}
}
