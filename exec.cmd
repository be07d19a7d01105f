@rem The scripts in package.json begin with "exec", so that a signal to npm reaches them and not a shell in between.
@rem cmd.exe has no such command, and finds this file instead.
@%*
