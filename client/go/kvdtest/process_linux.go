package kvdtest

import "syscall"

// The store must not outlive a test that panics or times out.
var processAttributes = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
