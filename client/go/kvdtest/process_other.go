//go:build !linux

package kvdtest

import "syscall"

var processAttributes *syscall.SysProcAttr
