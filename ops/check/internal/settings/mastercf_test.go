package settings_test

import (
	"testing"

	"postraft/ops/check/internal/checktest"
)

// TestMasterCF ensures that an entry is reported if its daemon exits, with the correction, and only if master(8) would run it.
// cmd/e2e/routing compares the rules with the genuine daemons.
func TestMasterCF(t *testing.T) {
	var cases []checktest.CheckoutCase
	for entry, says := range map[string]string{
		"count unix - - n - - anvil":                                "write 1 in the seventh column",
		"second unix n - n - - cleanup":                             "write 0 in the seventh column",
		"filter unix - - n - - pipe user=filter argv=/bin/true":     "write n in the fourth column",
		"filter unix - n n - - pipe argv=/bin/true user=filter":     "no user= before argv=",
		"slow unix - - n - - smtp -o smtp_helo_name = mx.example":   "without white space",
		"cache unix - - n - 1 postraft_proxymap -n cache --standy":  "unknown flag: --standy",
		"slow unix - - n - - smtp -x\nslow unix - - n - - smtp -v":  "",
		"filter unix - n n - - pipe user=no-such-user argv=/absent": "",
		"other unix - - n - - program-of-the-relay --any argument":  "",
	} {
		added := checktest.CheckoutCase{MasterCF: entry, Says: says}
		if says != "" {
			added.Want = "invalid-config"
		}
		cases = append(cases, added)
	}
	disabled := checktest.CheckoutCase{MainCF: "master_service_disable = slow/unix", MasterCF: "slow unix - - n - - smtp -x"}
	checktest.RunCheckouts(t, append(cases, disabled))
}
