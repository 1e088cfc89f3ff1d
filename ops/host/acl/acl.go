// Package acl reads and extends POSIX access control lists; see acl(5). They give one more user or group access to a file, without
// changing its owner or opening it to all. This is the list that "setfacl -m u:postraft:r" makes of the mode 640:
//
//	user::rw-  user:postraft:r--  group::r--  mask::r--  other::---
//
// The package needs no setfacl(1). On other systems than Linux, it sees only modes, and can grant nothing.
package acl

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// The extended attributes that hold the list of a file, and the list that the new files of a directory get.
const (
	accessAttribute  = "system.posix_acl_access"
	defaultAttribute = "system.posix_acl_default"
)

// Rights are the bits r, w and x.
type Rights uint16

// The rights of a user or a group.
const (
	Read   Rights = 4
	write  Rights = 2
	Search Rights = 1
)

// The kinds of entries, in the order in which the kernel wants them.
const (
	tagOwner      uint16 = 0x01
	tagUser       uint16 = 0x02
	tagOwnerGroup uint16 = 0x04
	tagGroup      uint16 = 0x08
	tagMask       uint16 = 0x10 // limits the three kinds before it
	tagOther      uint16 = 0x20
)

// An attribute has this version as four bytes, followed by its entries. All numbers are little-endian.
const (
	version   = 2
	noID      = ^uint32(0)
	entrySize = 8
)

// An entry has the layout of struct posix_acl_xattr_entry.
type entry struct {
	Tag    uint16
	Rights Rights
	ID     uint32
}

type list []entry

// A Grantee is a user or a group.
type Grantee struct {
	tag uint16
	id  uint32
}

// User returns the Grantee for a user ID.
func User(uid uint32) Grantee {
	return Grantee{tag: tagUser, id: uid}
}

// Group returns the Grantee for a group ID.
func Group(gid uint32) Grantee {
	return Grantee{tag: tagGroup, id: gid}
}

// Grant adds rights for a file or a directory. The caller must be its owner, or root.
func Grant(file *os.File, to Grantee, rights Rights) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return extend(file, accessAttribute, info.Mode(), to, rights)
}

// GrantNewFiles lets somebody read the files that will be created in a directory. Linux then disregards the umask there. So unless the
// directory already has such a list, its new files get at most the given mode.
func GrantNewFiles(dir *os.File, to Grantee, mode fs.FileMode) error {
	const readBits = 0o444
	withSearch := mode | (mode&readBits)>>2 // New directories need that, and new files do not ask for it.
	return extend(dir, defaultAttribute, withSearch|0o700, to, Read)
}

// extend adds rights to the list in an attribute. If there is none, it begins with the equivalent of a mode.
func extend(file *os.File, attribute string, mode fs.FileMode, to Grantee, rights Rights) error {
	stored, err := getAttribute(file, attribute)
	if err != nil {
		return err
	}
	entries, err := parse(stored, mode)
	if err != nil {
		return err
	}
	if entries.index(tagMask, noID) < 0 {
		entries = entries.with(tagMask, noID, entries.rightsOf(tagOwnerGroup))
	}
	entries = entries.with(to.tag, to.id, rights).with(tagMask, noID, rights)
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })

	encoded, err := binary.Append(binary.LittleEndian.AppendUint32(nil, version), binary.LittleEndian, entries)
	if err != nil {
		return err
	}
	return setAttribute(file, attribute, encoded)
}

// parse returns the list in the value of an attribute, or for an empty value the one that is equivalent to a mode.
func parse(stored []byte, mode fs.FileMode) (list, error) {
	if len(stored) == 0 {
		return list{
			{Tag: tagOwner, Rights: Rights(mode >> 6 & 7), ID: noID},
			{Tag: tagOwnerGroup, Rights: Rights(mode >> 3 & 7), ID: noID},
			{Tag: tagOther, Rights: Rights(mode & 7), ID: noID},
		}, nil
	}
	if len(stored)%entrySize != 4 || binary.LittleEndian.Uint32(stored) != version {
		return nil, errors.New("the access control list has an unknown format")
	}
	entries := make(list, len(stored)/entrySize)
	_, err := binary.Decode(stored[4:], binary.LittleEndian, entries)
	return entries, err
}

func (l list) index(tag uint16, id uint32) int {
	return slices.IndexFunc(l, func(e entry) bool { return e.Tag == tag && e.ID == id })
}

// rightsOf returns the rights of an entry that has no ID. Only the mask can be missing, and it then limits nothing.
func (l list) rightsOf(tag uint16) Rights {
	if i := l.index(tag, noID); i >= 0 {
		return l[i].Rights
	}
	return 7
}

// with returns the list with further rights for one entry, which it adds if necessary.
func (l list) with(tag uint16, id uint32, rights Rights) list {
	if i := l.index(tag, id); i >= 0 {
		l[i].Rights |= rights
		return l
	}
	return append(l, entry{Tag: tag, Rights: rights, ID: id})
}

// BaseMode returns the permission bits that a file would have without its list. mode is its mode according to stat(2), whose bits for the
// group show the mask of the list. So the result for the example of this package is 640, and 600 if that had group::---.
func BaseMode(path string, mode fs.FileMode) fs.FileMode {
	const groupBits fs.FileMode = 0o070
	stored, _ := getAttributeAt(path, accessAttribute) // A file system that fails here has no lists.
	entries, err := parse(stored, mode)
	if err != nil {
		return mode.Perm() &^ groupBits
	}
	ofGroup := entries.rightsOf(tagOwnerGroup) & entries.rightsOf(tagMask)
	return mode.Perm()&^groupBits | fs.FileMode(ofGroup)<<3
}

// GrantsWrite reports whether the list of a file lets a named user or group write it. It is true if the list cannot be parsed.
func GrantsWrite(path string, mode fs.FileMode) bool {
	stored, _ := getAttributeAt(path, accessAttribute) // A file system that fails here has no lists.
	entries, err := parse(stored, mode)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(entries, func(e entry) bool {
		isNamed := e.Tag == tagUser || e.Tag == tagGroup
		return isNamed && e.Rights&entries.rightsOf(tagMask)&write != 0
	})
}

// FindObstacle returns the file, or the directory on the way to it, that keeps an account from reading that file. It returns "" if there
// is none, or if the caller cannot tell.
func FindObstacle(path string, account *user.User) string {
	return findObstacle(path, account, Read)
}

// MayCreateFiles reports whether an account can list a directory and create files in it, as far as the caller can tell.
func MayCreateFiles(dir string, account *user.User) bool {
	return findObstacle(dir, account, Read|write|Search) == ""
}

// findObstacle is FindObstacle for any rights to the file.
func findObstacle(path string, account *user.User, needed Rights) string {
	groups, _ := account.GroupIds() // Without them, only the primary group counts.
	groups = append(groups, account.Gid)
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if rights, err := rightsFor(path, account.Uid, groups); err == nil && rights&needed != needed {
			return path
		}
		needed = Search
	}
	return ""
}

// rightsFor applies the access check of acl(5). The IDs are decimal, as in package user.
func rightsFor(path, uid string, groups []string) (Rights, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	stored, err := getAttributeAt(path, accessAttribute)
	if err != nil {
		return 0, err
	}
	entries, err := parse(stored, info.Mode())
	if err != nil {
		return 0, err
	}

	decimal := func(id uint32) string { return strconv.FormatUint(uint64(id), 10) }
	owner := info.Sys().(*syscall.Stat_t)
	if uid == decimal(owner.Uid) {
		return entries.rightsOf(tagOwner), nil
	}
	var ofGroups Rights
	isInGroup := false
	for _, e := range entries {
		switch {
		case e.Tag == tagUser && uid == decimal(e.ID):
			return e.Rights & entries.rightsOf(tagMask), nil
		case e.Tag == tagOwnerGroup && slices.Contains(groups, decimal(owner.Gid)), e.Tag == tagGroup && slices.Contains(groups, decimal(e.ID)):
			isInGroup = true
			ofGroups |= e.Rights
		}
	}
	if isInGroup {
		return ofGroups & entries.rightsOf(tagMask), nil
	}
	return entries.rightsOf(tagOther), nil
}
