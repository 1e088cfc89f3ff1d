package aliases_test

import (
	"testing"

	"postraft/ops/check/internal/checktest"
)

// TestOffline_NearMisses ensures that a mistyped hosted domain is a remark, and that a real neighbour is not.
func TestOffline_NearMisses(t *testing.T) {
	const aliases = "virtual_alias_maps = hash:TABLE"
	const remark = "(domain-not-hosted)"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: aliases, Table: "a@example.com x@far.test, Ann <ann@Exmaple.com>", Want: remark, Says: "did you mean ann@example.com?"},
		{MainCF: "recipient_bcc_maps = hash:TABLE", Table: "ann@example.com ann@example.con", Want: remark},
		{MainCF: aliases, Table: "a@example.com ann@example.org"},
		{MainCF: aliases, Table: "# nocheck: domain-not-hosted\na@example.com ann@examples.com"},
	})
}
