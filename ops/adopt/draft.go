package adopt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/proxy"
)

// postfixFiles are the files that postconf(1) edits.
var postfixFiles = []string{"main.cf", "master.cf"}

// draft returns main.cf and master.cf as they would be after some edits, and with extra approvals. postconf(1) edits a copy, so
// that Postfix never sees half of a change.
func (r *Relay) draft(ctx context.Context, edits []edit, extra approvals) (rollout.Files, error) {
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	for _, name := range postfixFiles {
		if err := os.WriteFile(filepath.Join(dir, name), r.disk.Original(r.postfixFile(name)), 0o600); err != nil {
			return nil, err
		}
	}

	if err := editCopy(ctx, dir, edits); err != nil {
		return nil, err
	}
	if len(extra) > 0 {
		approving, err := extra.edits(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("read a copy of Postfix's configuration: %w", err)
		}
		if err := editCopy(ctx, dir, approving); err != nil {
			return nil, err
		}
	}

	files := rollout.Files{}
	for _, name := range postfixFiles {
		files[r.postfixFile(name)], err = os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

func editCopy(ctx context.Context, dir string, edits []edit) error {
	for _, args := range edits {
		if err := backdate(dir); err != nil {
			return err
		}
		said, err := proxy.RunPostfix(ctx, dir, "postconf", nil, nil, args...)
		if err != nil {
			return api.Errorf(api.Config, "postconf %s: %v", quoteAll(args), proxy.CommandError("postconf", said, err)).
				Advise("the configuration was not changed")
		}
	}
	return backdate(dir)
}

// backdate spares postconf(1) the two seconds that it waits for a file that has just been written.
func backdate(dir string) error {
	past := time.Now().Add(-time.Minute)
	for _, name := range postfixFiles {
		if err := os.Chtimes(filepath.Join(dir, name), past, past); err != nil {
			return err
		}
	}
	return nil
}
