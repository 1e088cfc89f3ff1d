package ops

import (
	"context"
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
)

// TestListen_HasFeatures ensures that a program of an earlier release still gets the advisers and the routes of the agent.
func TestListen_HasFeatures(t *testing.T) {
	postfix := &Postfix{}
	postfix.Configure(PostfixSettings{ConfigDir: opstest.PostfixConfig(t, opstest.SiteMainCF, opstest.SiteMasterCF)})
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "access", opstest.Pairs())
	opstest.Alter(t, node, &fsm.Set{Table: "access", Change: dict.SettingsChange{OnProblem: new(dict.RefuseProblems)}})
	path := filepath.Join(opstest.ShortDir(t), AdminSocket)
	s, err := Listen(ServerConfig{Path: path, Node: node, Postfix: postfix})
	if err != nil {
		t.Fatal(err)
	}
	opstest.RunJobs(t, func(context.Context) { s.Serve() })
	defer s.Shutdown(t.Context())

	c := NewClient(path, testkit.Patience)
	if err := c.Put(t.Context(), "access", []byte("spam.test"), []byte("REJCT"), false); !api.HasKind(err, BadData) {
		t.Errorf("an invalid action gives: %v", err)
	}
	if review, err := c.Check(t.Context(), nil); err != nil || len(review.Problems) == 0 {
		t.Errorf("the check misses that tables are missing: %+v, %v", review, err)
	}
}
