"""Runs a program as a user whose quota of pipe memory is used up. Needs root."""

import contextlib
import fcntl
import os
import sys

program = os.open(sys.argv[1], os.O_RDONLY)
os.setuid(60_000 + os.getpid() % 5_000)
for _ in range(900):
    reader, writer = os.pipe()
    os.close(writer)
    os.set_inheritable(reader, True)
    with contextlib.suppress(PermissionError):
        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 1 << 20)
    if fcntl.fcntl(reader, fcntl.F_GETPIPE_SZ) <= 2 * os.sysconf("SC_PAGESIZE"):
        os.execve(program, sys.argv[1:], os.environ)
sys.exit("fs.pipe-user-pages-soft sets no quota")
