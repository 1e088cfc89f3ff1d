package chaos

import (
	"errors"
	"fmt"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// openTun makes a TUN device with this address in the namespace of the calling thread.
func openTun(address net.IP) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	const device = "tun0"
	ifr, err := unix.NewIfreq(device)
	if err == nil {
		ifr.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, ifr)
	}
	if err == nil {
		err = errors.Join(up("lo", nil), up(device, address))
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("set up %s: %w", device, err)
	}
	return os.NewFile(uintptr(fd), device), nil
}

// up sets the address of a network device, unless it is nil, and enables the device.
func up(device string, address net.IP) error {
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(s)
	if address != nil {
		for _, set := range []struct {
			request uint
			to      net.IP
		}{{unix.SIOCSIFADDR, address}, {unix.SIOCSIFNETMASK, net.IPv4(255, 255, 255, 0)}} {
			ifr, err := unix.NewIfreq(device)
			if err != nil {
				return err
			}
			if err := ifr.SetInet4Addr(set.to.To4()); err != nil {
				return err
			}
			if err := unix.IoctlIfreq(s, set.request, ifr); err != nil {
				return err
			}
		}
	}
	ifr, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	ifr.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(s, unix.SIOCSIFFLAGS, ifr)
}
