package sources

// People type what "postraft status" tells them. Each case here causes a problem, follows its line "do", and must end with OK on every node
// and with all entries. advicesite_linux_test.go has the site and the steps.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// An adviceCase causes problems, and follows their advice.
type adviceCase struct {
	// kinds has the names of the api.WarningKind constants that the case brings about, each with a part of its text.
	kinds map[string]string
	run   func(s *adviceSite)
}

func adviceCases() map[string]adviceCase {
	cases := clusterAdviceCases()
	maps.Copy(cases, agentAdviceCases())
	maps.Copy(cases, relayAdviceCases())
	return cases
}

// kindsOutsideStatus returns the kinds of warnings that never appear in a status. They accompany the reply to a request.
func kindsOutsideStatus() []string {
	return []string{
		"WarnStale", "WarnWatchedFile", "WarnSourceOwned", "WarnReloadNeeded", "WarnEviction", "WarnCachedRejection",
		"WarnNotOnlyAliases", "WarnUnknownParameter", "WarnFlawedEntry", "WarnRecipientStays", "WarnRevertedEdit",
	}
}

// TestAdvice_ReachesOK ensures that following the advice for each kind of problem ends it, and loses no entry.
func TestAdvice_ReachesOK(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, test := range adviceCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &adviceSite{t: t}
			test.run(s)
			s.wantOK()
			for kind, text := range test.kinds {
				if !strings.Contains(s.warnings, text) {
					t.Errorf("%s has not occurred: no %q in\n%s", kind, text, s.warnings)
				}
			}
		})
	}
}

// TestAdvice_HasCaseForEachKind ensures that nobody adds a kind of problem without testing its advice.
func TestAdvice_HasCaseForEachKind(t *testing.T) {
	covered := kindsOutsideStatus()
	for _, test := range adviceCases() {
		covered = slices.AppendSeq(covered, maps.Keys(test.kinds))
	}
	slices.Sort(covered)
	covered = slices.Compact(covered)
	if kinds := warningKinds(t); !slices.Equal(kinds, covered) {
		t.Errorf("each kind of warning needs a case in TestAdvice_ReachesOK\nkinds: %s\ncases: %s", kinds, covered)
	}
}

// warningKinds returns the sorted names of the api.WarningKind constants.
func warningKinds(t *testing.T) []string {
	file, err := parser.ParseFile(token.NewFileSet(), "../../../ops/api/warningkinds.go", nil, 0)
	kit.Must(t, err)
	var kinds []string
	for node := range ast.Preorder(file) {
		if constant, ok := node.(*ast.ValueSpec); ok && strings.HasPrefix(constant.Names[0].Name, "Warn") {
			kinds = append(kinds, constant.Names[0].Name)
		}
	}
	slices.Sort(kinds)
	return kinds
}
