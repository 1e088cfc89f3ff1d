package postcmd

// Postfix calls a file "hot" if it has changed within the last two seconds, because an editor may still be writing it. postconf(1) can
// print wrong values while main.cf is hot, so this file waits before the command is run.

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"postraft/dict/base/wait"
)

// coolDown is how long Postfix regards a file as hot, counted from the full second of its last change (dict_load_file_xt).
// It includes a margin for the coarse clock of time(2).
const coolDown = 2*time.Second + 20*time.Millisecond

// awaitCoolDown waits until main.cf in a directory is no longer hot, or ctx ends.
//
// postconf(1) reads a hot file again and again until it has cooled down, so the wait adds no delay. While it does that,
// Postfix 3.10 and 3.11 forget the option -c, and expand $config_directory to the directory of the default instance.
func awaitCoolDown(ctx context.Context, configDir string) {
	info, err := os.Stat(filepath.Join(configDir, "main.cf"))
	if err != nil {
		return // postconf(1) reports this.
	}

	// Postfix does not wait for a file from the future either.
	remaining := time.Until(info.ModTime().Truncate(time.Second).Add(coolDown))
	if remaining <= 0 || remaining > coolDown {
		return
	}
	wait.Sleep(ctx, remaining)
}
