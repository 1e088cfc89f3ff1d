package plan

import (
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestRevert_SignOfOtherWriter ensures that a table without a header counts as deployed if main.cf is, unless the revert creates it.
func TestRevert_SignOfOtherWriter(t *testing.T) {
	t.Parallel()
	postfix := adopttest.NewPostfix(t)
	revert, err := ForRevert(postfix.Host(), Options{})
	adopttest.Must(t, err)
	path := postfix.Write("virtual", "ann 1\n")
	adopttest.WantEqual(t, "the sign on a plain site", revert.SignOfOtherWriter(path), "")

	postfix.Write("main.cf", "# Ansible managed\n")
	adopttest.WantEqual(t, "the sign", revert.SignOfOtherWriter(path), "the header of main.cf names a deployment tool")
	adopttest.WantEqual(t, "the sign for a new file", revert.SignOfOtherWriter(filepath.Join(postfix.Dir, "new")), "")
}
