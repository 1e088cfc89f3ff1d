package forecast_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
	"postraft/ops/staleness/stalerule"
)

// TestMake_DomainsInFile ensures that a class is also examined if its domains are in a plain file.
func TestMake_DomainsInFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "domains")
	hosttest.WriteOldFile(t, path, "box.test\n", 0o644)
	if made := forecastFor(t, "virtual_mailbox_domains = "+path); !slices.Contains(made.Deferring, "boxes") {
		t.Errorf("only %v defer", made.Deferring)
	}
}

// TestMake_CatchAll ensures that a domain whose addresses are all valid causes no warning.
func TestMake_CatchAll(t *testing.T) {
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, baseMainCF, masterCF))
	if err != nil {
		t.Fatal(err)
	}
	setup := mta.Setup{Config: loaded.Config}
	rules := stalerule.Derive(stalerule.Instance{Setup: setup, ReadFile: os.ReadFile})
	made := forecast.Make(setup, rules, tables{"boxes": {"@box.test": "x"}})
	if gaps := gapsForRecipients(made); len(gaps) > 0 {
		t.Errorf("the gaps are %+v", gaps)
	}
}
