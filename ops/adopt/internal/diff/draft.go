package diff

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/postfix/lagfilter"
	"postraft/proxy/postcmd"
)

// A running Postfix exits if it loads a malformed master.cf. So the edited files are first made in memory, as a draft. No draft is
// installed before postconf(1) has confirmed that it differs from the present files in the intended edits, and in nothing else.

// A draft is main.cf and master.cf with some edits.
type draft struct {
	main   *cfedit.Main
	master *cfedit.Master
	record *migration.Record
	edits  map[string]Edit // the latest for each target
}

func newDraft(s *observe.Settings, record *migration.Record) *draft {
	return &draft{
		main:   cfedit.ParseMain(s.MainCF),
		master: cfedit.ParseMaster(s.MasterCF),
		record: record,
		edits:  map[string]Edit{},
	}
}

func (d *draft) apply(edits []Edit) {
	for _, e := range edits {
		e.apply(d)
		d.edits[e.Target] = e
	}
}

// restoreDefault gives a parameter its default value, in the way in which it had that value before the migration.
func (d *draft) restoreDefault(param, value string) {
	if slices.Contains(d.record.ExplicitDefaults, param) {
		d.main.Set(param, value)
		return
	}
	d.main.Unset(param)
}

// FilesAfter returns main.cf and master.cf as they would be after some edits of the change, and with temporary approvals. Those of
// an unfinished migration are removed first.
func (c *Change) FilesAfter(ctx context.Context, observed *observe.Settings, edits []Edit, temporary observe.Approvals) (rollout.Files, error) {
	d := newDraft(observed, c.Record)
	before, err := d.askPostconf(ctx)
	if err != nil {
		return nil, fmt.Errorf("read a copy of Postfix's configuration: %w", err)
	}
	d.apply(cleanUpEdits(observed))
	d.apply(edits)
	d.apply(d.temporaryApprovalEdits(observed, temporary))
	if err := d.confirm(ctx, before); err != nil {
		return nil, api.Errorf(api.Config, "postconf does not confirm the edited configuration: %v", err).
			Advise("the configuration was not changed; write that setting in a plainer form, or migrate by hand with --lines change")
	}
	return rollout.Files{
		observed.Path("main.cf"):   d.main.Bytes(),
		observed.Path("master.cf"): d.master.Bytes(),
	}, nil
}

// NeedsLagFilter reports whether the configuration names the file of package lagfilter after the change.
func (c *Change) NeedsLagFilter(observed *observe.Settings) bool {
	d := c.finalDraft(observed)
	name := []byte(lagfilter.FileName)
	return bytes.Contains(d.main.Bytes(), name) || bytes.Contains(d.master.Bytes(), name)
}

// A postconfView is what postconf(1) shows of a draft. Its keys have the three forms of Edit.Target:
//
//	mynetworks             a parameter of main.cf
//	smtp/inet              a service, whose value is its line in master.cf
//	smtp/inet/mynetworks   an option -o of that service
type postconfView map[string]string

// askPostconf lets postconf(1) read a temporary copy of the draft.
func (d *draft) askPostconf(ctx context.Context) (postconfView, error) {
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	past := time.Now().Add(-time.Minute) // postconf waits two seconds for a file that has just been written.
	for name, text := range map[string][]byte{"main.cf": d.main.Bytes(), "master.cf": d.master.Bytes()} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return nil, err
		}
		if err := os.Chtimes(path, past, past); err != nil {
			return nil, err
		}
	}

	printed, err := observe.AskPostconf(ctx, postcmd.Commands(dir))
	if err != nil {
		return nil, err
	}
	master := maincf.ParseMaster("master.cf", printed.MasterCF)
	if len(master.Faults) > 0 {
		return nil, master.Faults[0]
	}
	shown := postconfView{}
	for _, service := range master.Services {
		shown[service.String()] = strings.Join(service.Words.In(printed.MasterCF), " ")
	}
	for _, assignment := range postfix.Written(maincf.ParseMain("main.cf", printed.MainCF), master) {
		parameter := observe.Parameter{Service: assignment.Service, Name: assignment.Name}
		shown[parameter.String()] = assignment.Value
	}
	delete(shown, "config_directory") // This is the temporary directory, which differs each time.
	return shown, nil
}

// confirm returns an error unless postconf(1) shows each edit, and everything else as it was before. The error quotes no value,
// which may be a password.
func (d *draft) confirm(ctx context.Context, before postconfView) error {
	after, err := d.askPostconf(ctx)
	if err != nil {
		return err
	}
	for target, e := range d.edits {
		value, isShown := after[target]
		if e.IsGone && !isShown {
			continue
		}
		if !d.isSame(target, value, e.Value) {
			return fmt.Errorf("%s is not as intended", target)
		}
	}
	for _, target := range slices.Concat(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))) {
		_, isEdited := d.edits[target]
		_, isServiceEdited := d.edits[observe.NewParameter(target, "").Service]
		if !isEdited && !isServiceEdited && !d.isSame(target, before[target], after[target]) {
			return fmt.Errorf("%s would change too", target)
		}
	}
	return nil
}

// isSame reports whether two values of a target differ at most in their layout.
func (d *draft) isSame(target, a, b string) bool {
	return d.normalize(target, a) == d.normalize(target, b)
}

// normalize returns the part of a value that confirm compares, in a form that does not depend on its layout.
func (d *draft) normalize(target, value string) string {
	fields := strings.Fields(value)
	isService := strings.Count(target, "/") == 1 && len(fields) > observe.CommandColumn
	if !isService {
		return observe.WithCommas(value)
	}
	columns := strings.Join(fields[:observe.CommandColumn+1], " ")
	if d.editsOverrideOf(target) {
		return columns // Its arguments are meant to change, and each override is compared by itself.
	}
	// postconf prints "-oname=value" and "-o { name = value }" as "-o name=value".
	arguments := strings.Join(fields[observe.CommandColumn+1:], "")
	return columns + " " + strings.NewReplacer("{", "", "}", "").Replace(arguments)
}

// editsOverrideOf reports whether the draft edits an option -o of a service, which is given as name/type.
func (d *draft) editsOverrideOf(service string) bool {
	for target := range d.edits {
		if strings.HasPrefix(target, service+"/") {
			return true
		}
	}
	return false
}
