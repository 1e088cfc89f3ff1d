package staleness_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/dict/stale"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/staleness"
)

// TestPlans_UnreadableMainCF ensures that an instance keeps its rule while the agent cannot read its main.cf.
func TestPlans_UnreadableMainCF(t *testing.T) {
	t.Parallel()
	dir := siteConfig(t)
	r := startRelay(t, dir, staleness.Defer)
	r.isCutOff.Store(true)

	// Not even root can read a link to itself.
	if err := os.Symlink("main.cf", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "link"), filepath.Join(dir, "main.cf")); err != nil {
		t.Fatal(err)
	}
	r.awaitRefresh(t)
	r.expect(t, "recipients", "@relay.test", stale.ErrUnknownRecipient)
}

// TestPlans_FollowLocalDomains ensures that the rule changes with a local table of domains, although main.cf does not.
func TestPlans_FollowLocalDomains(t *testing.T) {
	t.Parallel()
	dir := hosttest.PostfixConfig(t, hosttest.SiteMainCF+"virtual_alias_domains = texthash:$config_directory/domains\n", hosttest.SiteMasterCF)
	hosttest.WriteOldFile(t, filepath.Join(dir, "domains"), "old.test x\n", 0o644)
	r := startRelay(t, dir, staleness.Defer)
	r.isCutOff.Store(true)
	r.expect(t, "aliases", "@old.test", stale.ErrUnknownRecipient)

	hosttest.WriteOldFile(t, filepath.Join(dir, "domains"), "newer.test x\n", 0o644)
	r.awaitRefresh(t)
	r.expect(t, "aliases", "@newer.test", stale.ErrUnknownRecipient)
	r.expect(t, "aliases", "@old.test", nil)
}

// awaitRefresh returns when the plans reflect the files as they are now. Prepare alone gives up after a while, so the status must show
// the unknown instance that it has announced.
func (r *relay) awaitRefresh(t *testing.T) {
	t.Helper()
	const unknown = "/no/such/instance"
	r.guard.Prepare(t.Context(), unknown)
	testkit.Eventually(t, "the refresh", func() error {
		status := r.status()
		if text := fmt.Sprint(status.Warnings, status.Notes); !strings.Contains(text, unknown) {
			return fmt.Errorf("the status has only %s", text)
		}
		return nil
	})
}
