package exporter

// This file decides who may read the files that a revert writes. A table has a text, such as /etc/postfix/sasl_passwd, and usually a
// database that postmap(1) builds from it, such as sasl_passwd.db. Either may have been deleted since the migration, or replaced by a stub,
// which is a placeholder such as a text with only a comment. The agent notes the permissions of both files while they exist.
//
// Invariant: a revert shows the entries of a table to nobody who could not read them before.
//
// A file is public if all users can read it, and private otherwise. choosePermissions takes three steps:
//
//  1. Each file starts with its previous permissions, or else those of the other file, or else a default.
//  2. A file that is missing or may be a stub becomes private if the other file is private.
//  3. Both files become private if the entries are secret.

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"strconv"

	"postraft/dict/base/safefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
)

// A filePair has the permissions of the two files of a table. Those of a missing file are the zero value.
type filePair struct {
	text     adoptedfile.Permissions
	database adoptedfile.Permissions
}

// permissionFacts is the input of choosePermissions.
type permissionFacts struct {
	present filePair // of the files as they are now
	noted   filePair // as the agent has recorded them, so they survive the deletion of a file

	isTextOutdated bool // the text does not build the database, so it may be a stub
	isSecret       bool // the entries are private, whatever the permissions of the present files
	publicDefault  adoptedfile.Permissions
	secretDefault  adoptedfile.Permissions
}

// choosePermissions returns the permissions that the files of a table should have after the revert.
func choosePermissions(facts permissionFacts) filePair {
	fallback := facts.publicDefault
	if facts.isSecret {
		fallback = facts.secretDefault
	}
	text := cmp.Or(facts.noted.text, facts.present.text)
	database := cmp.Or(facts.noted.database, facts.present.database)
	chosen := filePair{
		text:     cmp.Or(text, database, fallback),
		database: cmp.Or(database, text, fallback),
	}

	if facts.textMayBeNew() {
		chosen.text = preferPrivate(chosen.text, database)
	}
	if facts.lacksOnlyDatabase() {
		chosen.database = preferPrivate(chosen.database, text)
	}

	if facts.isSecret {
		chosen.text = preferPrivate(chosen.text, facts.secretDefault)
		chosen.database = preferPrivate(chosen.database, facts.secretDefault)
	}
	return chosen
}

// textMayBeNew reports whether the text is missing, or may have been created after the database. For example, a package may install a
// public stub of sasl_passwd beside a private sasl_passwd.db. The mode of the stub must not decide who can read the passwords.
func (facts permissionFacts) textMayBeNew() bool {
	hasDatabase := facts.present.database.IsKnown()
	isMissingOrStub := !facts.present.text.IsKnown() || facts.isTextOutdated
	wasMigratedWithoutText := facts.noted.database.IsKnown() && !facts.noted.text.IsKnown()
	return (hasDatabase && isMissingOrStub) || wasMigratedWithoutText
}

func (facts permissionFacts) lacksOnlyDatabase() bool {
	return facts.present.text.IsKnown() && !facts.present.database.IsKnown()
}

// preferPrivate returns other if own is public and other is private. Otherwise it returns own.
func preferPrivate(own, other adoptedfile.Permissions) adoptedfile.Permissions {
	if own.IsPublic() && other.IsPrivate() {
		return other
	}
	return own
}

// permissionFactsOf examines the files of a table. databasePath equals the path of the text if the table has no database.
func (e *Export) permissionFactsOf(t *plan.Table, databasePath string) permissionFacts {
	facts := permissionFacts{
		present:        filePair{text: adoptedfile.PermissionsOf(t.Name.Map), database: adoptedfile.PermissionsOf(databasePath)},
		isTextOutdated: t.Source == nil,
		publicDefault:  adoptedfile.Permissions{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()},
		secretDefault:  secretPermissions(e.revert.Settings.Value("mail_owner")),
	}

	original := e.originals[t.RaftTable]
	noted := original.CurrentPermissions()
	hasAnyFile := facts.present != filePair{}
	if isFileOf(original, t) {
		facts.noted = filePair{text: noted.Text.Permissions, database: noted.Database.Permissions}
	} else if !hasAnyFile {
		// The entries go to a new place, as with --name. Other programs may read them there, so only their privacy carries over.
		facts.isSecret = noted.Text.IsPrivate() || noted.Database.IsPrivate()
	}

	// The operator may keep passwords in a public file on purpose. But the revert must not write them to a public file that is now empty.
	areFilesEmptyOrMissing := !e.hasEntriesOnDisk[t]
	if e.revert.HasPasswords(t) && areFilesEmptyOrMissing {
		facts.isSecret = true
	}
	return facts
}

// secretPermissions returns the permissions of a file that only its owner and the group of Postfix's user can read. The group lets
// proxymap(8) read it. A user other than root cannot choose the group, and gets the mode 600.
func secretPermissions(mailOwner string) adoptedfile.Permissions {
	ownerOnly := adoptedfile.Permissions{Mode: 0o600, UID: os.Geteuid(), GID: os.Getegid()}
	account, err := user.Lookup(mailOwner)
	if err != nil || os.Geteuid() != 0 {
		return ownerOnly
	}
	group, err := strconv.Atoi(account.Gid)
	if err != nil {
		return ownerOnly
	}
	return adoptedfile.Permissions{Mode: 0o640, UID: 0, GID: group}
}

// restrictFile gives an existing file the wanted permissions if it has more readers than those allow, and tells the operator.
func restrictFile(t *plan.Table, path string, wanted adoptedfile.Permissions) error {
	if !adoptedfile.PermissionsOf(path).HasMoreReadersThan(wanted) {
		return nil
	}
	file, err := safefile.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if owner := ownerFor(wanted); owner != nil {
		if err := file.Chown(owner.UID, owner.GID); err != nil {
			return err
		}
	}
	if err := file.Chmod(modeFor(wanted)); err != nil {
		return err
	}
	t.AddNote(fmt.Sprintf("%s now has the mode %o, because its entries are private", path, modeFor(wanted)))
	return nil
}

// optionsForNewFile returns how to create a file with the wanted permissions. If the table's other file has the same, the new one also gets
// its access control list and its SELinux label.
func optionsForNewFile(wanted adoptedfile.Permissions, otherPath string) safefile.Options {
	if adoptedfile.PermissionsOf(otherPath) == wanted {
		return safefile.Options{Like: otherPath}
	}
	return safefile.Options{Mode: modeFor(wanted), Owner: ownerFor(wanted)}
}

// ownerFor returns the owner of a file with the wanted permissions, or nil if this process cannot give files away.
func ownerFor(wanted adoptedfile.Permissions) *safefile.Owner {
	if os.Geteuid() != 0 {
		return nil
	}
	return &safefile.Owner{UID: wanted.UID, GID: wanted.GID}
}

// modeFor returns the mode of a file with the wanted permissions. If the file cannot get the wanted group, its own group gets no access.
func modeFor(wanted adoptedfile.Permissions) os.FileMode {
	const groupBits = 0o070
	getsOtherGroup := os.Geteuid() != 0 && wanted.GID != os.Getegid()
	if getsOtherGroup && wanted.IsPrivate() {
		return wanted.Mode.Perm() &^ groupBits
	}
	return wanted.Mode.Perm()
}
