package fallbacks_test

import (
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/proxy"
)

// TestKeeper_WhoseLogin ensures that the proxymap server learns of a refusal of Postfix's login, and not of the reader's.
func TestKeeper_WhoseLogin(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.isLoginRefused.Store(true)
		if keeper.IsLoginRefused("copy") {
			t.Error("the reader's login counts as that of Postfix")
		}

		c.isLoginRefused.Store(false)
		c.logins.refusedTable = "copy"
		if !keeper.IsLoginRefused("copy") || !keeper.MustAvoid(table) {
			t.Error("the refusal of Postfix's login is ignored")
		}
	})
}

// TestKeeper_UntestedLogin ensures that a new password allows a pause, but does not by itself keep any lookup from the server.
func TestKeeper_UntestedLogin(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.logins.untestedTable = "copy"
		if !keeper.IsLoginRefused("copy") {
			t.Error("the account is unprotected until the test of the new password")
		}
		if keeper.MustAvoid(table) {
			t.Error("the server is avoided, although no login has failed")
		}
	})
}

// TestKeeper_PauseInStatus ensures that a pause is one warning, which has the table and the remedy.
func TestKeeper_PauseInStatus(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.use.Store(&proxy.CopyUse{FailingSince: time.Now(), LastUsed: time.Now(), IsLoginPaused: true})
		var status api.Status
		keeper.AddTo(&status)
		if len(status.Warnings) != 1 {
			t.Fatalf("the warnings are %q", status.Warnings)
		}
		for _, want := range []string{table, "paused", "postfix reload"} {
			if !strings.Contains(status.Warnings[0], want) {
				t.Errorf("%q lacks %q", status.Warnings[0], want)
			}
		}
	})
}
