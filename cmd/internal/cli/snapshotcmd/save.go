package snapshotcmd

// This file implements "postraft snapshot save". Exit code 0 means that the destination has received a whole snapshot, and nothing
// else. After any other outcome, a file that was there before is intact.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/safefile"
	"postraft/fsm"
	"postraft/ops/api"
)

type saveCommand struct {
	*app.App
	force   bool
	dataDir string

	stored *rescuedDir // what dataDir contains; nil if the snapshot comes from an agent
}

func newSaveCommand(a *app.App) *cobra.Command {
	c := &saveCommand{App: a}
	cmd := &cobra.Command{
		Use:   "save FILE|-",
		Short: "Save all tables to a file",
		Long: `Saves a snapshot of all tables to FILE, or to standard output. FILE only appears once it is complete, synced to disk
and verified. A new file is private. An existing one keeps its owner and permissions, and a symbolic link is followed.

FILE may also be a pipe or a device, but not a terminal. If the snapshot goes to standard output, no summary is printed.

Without --force, the snapshot of an empty cluster does not overwrite a backup, and on a terminal the command asks before it
replaces a file that is not a snapshot.

With --data-dir, the command reads the files of a stopped agent, even if they are damaged, and does not change them. It says
what the snapshot lacks, and an incomplete snapshot never replaces an existing FILE.`,
		Example: `  postraft snapshot save /var/backups/postraft.snap
  postraft snapshot save - | gzip >postraft.snap.gz
  postraft snapshot save --data-dir /var/lib/postraft rescued.snap`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	a.AddVerboseFlag(cmd, app.DigestsHelp)
	cmd.Flags().StringVar(&c.dataDir, "data-dir", "", "read this data `directory` of a stopped agent, instead of asking a running one")
	cmd.Flags().BoolVar(&c.force, "force", false, "replace FILE without asking, even if it has entries and the cluster has none")
	return cmd
}

func (c *saveCommand) run(ctx context.Context, args []string) error {
	if c.FlagGiven("data-dir") {
		stored, err := readDataDir(c.dataDir)
		if err != nil {
			return err
		}
		c.stored = stored
	}

	path := args[0]
	if path == app.StdioName {
		return c.saveToStream(ctx, path, c.Stdout)
	}
	stream, err := safefile.OpenStream(ctx, path)
	if errors.Is(err, safefile.ErrNotStream) {
		return c.saveToFile(ctx, path)
	}
	if err != nil {
		return err
	}
	defer stream.Close()
	// An interrupt must also end a write to a pipe whose reader has stalled.
	stop := context.AfterFunc(ctx, func() { stream.SetWriteDeadline(time.Now()) })
	defer stop()
	return c.saveToStream(ctx, path, stream)
}

func (c *saveCommand) saveToFile(ctx context.Context, path string) error {
	if c.stored != nil {
		if err := refuseFileInDataDir(c.dataDir, path); err != nil {
			return err
		}
		if err := refuseIncompleteOverwrite(c.stored, path); err != nil {
			return err
		}
	}
	if err := c.confirmOtherFile(path); err != nil {
		return err
	}
	pending, err := safefile.Begin(path, safefile.Options{MayTakeOver: true})
	if err != nil {
		return err
	}
	defer pending.Close()
	if err := c.download(ctx, pending.File); err != nil {
		return err
	}
	if _, err := pending.File.Seek(0, io.SeekStart); err != nil {
		return err
	}
	info, err := verifySnapshot(path, pending.File)
	if err != nil {
		return err
	}
	if err := c.checkReplaceable(path, api.BackupContentOf(info.Tables)); err != nil {
		return err
	}
	if err := pending.Commit(); err != nil {
		return err
	}
	return c.printSaved(info)
}

// confirmOtherFile asks on a terminal before a file with other content is replaced. Somebody who takes the argument for the name of a
// table would otherwise destroy that table's source text.
func (c *saveCommand) confirmOtherFile(path string) error {
	if c.force || !c.IsInteractive() {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil // There is nothing to lose, or the attempt to write reports the problem.
	}
	const question = "Replace it with a snapshot of all tables?"
	file, err := os.Open(path)
	if err != nil {
		return c.Confirm(fmt.Sprintf("The file %s exists, and cannot be read. %s", path, question))
	}
	defer file.Close()
	if err := fsm.VerifySnapshot(file); err != nil {
		return c.Confirm(fmt.Sprintf("The file %s exists, and is not a valid snapshot. %s", path, question))
	}
	return nil
}

// checkReplaceable returns an error if the file at path is a snapshot whose content ranks higher than that of the new one.
func (c *saveCommand) checkReplaceable(path string, content api.BackupContent) error {
	if c.force || content == api.PermanentEntries {
		return nil
	}
	const advice = "nothing was changed; if this cluster was rebuilt, run: %s; otherwise use --force"
	restore := c.Suggest("snapshot restore", path)
	previous, err := readSnapshotFile(c.App, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil && api.Classify(err).Reason == api.ReasonBadSnapshot {
		return nil // A file that is no sound snapshot has nothing to restore.
	}
	if err != nil {
		return api.Errorf(api.Refused, "the cluster has no permanent entries, and the file may have some: %v", err).Advise(advice, restore)
	}
	if api.BackupContentOf(previous.State.Tables()) <= content {
		return nil
	}
	return api.Errorf(api.Refused, "the cluster has no permanent entries, but the snapshot in the file, made %s on %s, has entries",
		previous.Created, previous.Node).Advise(advice, restore)
}

// saveToStream verifies the snapshot while it passes, because a stream cannot be read back.
func (c *saveCommand) saveToStream(ctx context.Context, name string, out io.Writer) error {
	if screen.IsTerminal(out) {
		return api.Errorf(api.Usage, "a snapshot is binary, and is not written to a terminal").
			Advise("name a file, or redirect the output; in a container, do not allocate a terminal")
	}
	if isSameStream(out, c.Stderr) {
		c.Stderr = io.Discard // A warning would damage the snapshot.
	}

	received, toVerifier := io.Pipe()
	var downloadErr error
	var downloader sync.WaitGroup
	downloader.Go(func() {
		downloadErr = c.download(ctx, io.MultiWriter(out, toVerifier))
		toVerifier.Close()
	})
	info, verifyErr := verifySnapshot(name, received)
	received.CloseWithError(verifyErr)
	downloader.Wait()
	if downloadErr != nil {
		return downloadErr
	}
	if verifyErr != nil {
		return verifyErr
	}
	if err := syncStream(out); err != nil {
		return err
	}

	if api.BackupContentOf(info.Tables) == api.NoEntries {
		c.Warnf("the snapshot has no entries")
	}
	if name == app.StdioName || isSameStream(out, c.Stdout) {
		return nil
	}
	return c.printSaved(info)
}

// download writes the snapshot to out, from the agent or from the data directory.
func (c *saveCommand) download(ctx context.Context, out io.Writer) error {
	if c.stored != nil {
		return c.writeRescue(out, c.stored)
	}
	bar := c.StartProgress("saving", screen.UnknownTotal, screen.CountBytes)
	defer bar.Finish()
	return c.Client().SaveSnapshot(ctx, io.MultiWriter(out, bar))
}

// isSameStream reports whether two writers are open files that lead to the same pipe, device or file.
func isSameStream(a, b io.Writer) bool {
	infoA := statStream(a)
	infoB := statStream(b)
	return infoA != nil && infoB != nil && os.SameFile(infoA, infoB)
}

// syncStream syncs a stream that leads to a disk. A network file system may report only then that it is full.
func syncStream(out io.Writer) error {
	info := statStream(out)
	if info == nil {
		return nil
	}
	isBlockDevice := info.Mode().Type() == fs.ModeDevice
	if !info.Mode().IsRegular() && !isBlockDevice {
		return nil
	}
	return out.(*os.File).Sync()
}

// statStream describes the open file behind a writer, or returns nil if there is none.
func statStream(out io.Writer) fs.FileInfo {
	file, isFile := out.(*os.File)
	if !isFile {
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	return info
}

// printSaved reports a snapshot that was saved from a data directory, or else from a running agent.
func (c *saveCommand) printSaved(info snapshotInfo) error {
	if c.stored != nil {
		return c.printRescueInfo(info, c.stored)
	}
	c.Tell(fmt.Sprintf("Saved %s to %s, and verified the snapshot.", info.describeContent(), info.File), "")
	if c.ConfirmationSuffices() && c.WantsShortForm() {
		return nil
	}
	return printSnapshotInfo(c.App, info)
}
