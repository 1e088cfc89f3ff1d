//go:build !darwin && !freebsd && !netbsd

package filewatch

import "syscall"

func changeTime(stat *syscall.Stat_t) syscall.Timespec {
	return stat.Ctim
}
