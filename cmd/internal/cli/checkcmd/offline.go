package checkcmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/check/offline"
)

// offlineFlags make check and route read plain files instead of asking an agent.
type offlineFlags struct {
	isSet bool
	dirs  offline.Dirs
}

func (o *offlineFlags) addTo(flags *pflag.FlagSet) {
	flags.BoolVar(&o.isSet, "offline", false, "read main.cf and the source text of its tables, without an agent")
	flags.StringVar(&o.dirs.Tables, "tables", "", "with --offline: a `directory` as for apply, which stands for the raft tables")
}

func (o *offlineFlags) open(ctx context.Context) (*offline.Site, error) {
	site, err := offline.Open(ctx, o.dirs)
	usesDefault := o.dirs.Config == "" && os.Getenv("MAIL_CONFIG") == ""
	if missing, isOfFile := errors.AsType[*fs.PathError](err); isOfFile && usesDefault && isMissingMainCF(missing) {
		return nil, api.Errorf(api.Config, "Postfix is not set up on this machine: %s does not exist", missing.Path).
			Advise(`name a copy of its configuration with --config-dir, or try the demo, which needs no Postfix: ` +
				`"postraft dev --demo", or "make run" in the source tree`)
	}
	if _, isOfFile := errors.AsType[*fs.PathError](err); isOfFile {
		return nil, api.Errorf(api.Config, "%v", err).Advise("check the directories in --config-dir and --tables")
	}
	return site, err
}

func isMissingMainCF(err *fs.PathError) bool {
	return errors.Is(err, fs.ErrNotExist) && filepath.Base(err.Path) == "main.cf"
}

// stateAssumptions prints on standard error what an offline result takes for granted.
func stateAssumptions(a *app.App, site *offline.Site) {
	screen.PrintMessage(a.Stderr, "assumed: "+strings.Join(site.Assumed(), " "))
}
