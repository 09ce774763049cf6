# Runs in a container, and passes a new TCP socket to each client of a Unix socket. A socket stays
# in the network namespace that created it, so the runner can listen and connect inside that
# namespace without privileges. It needs only the Perl that every Debian image has.
use strict;
use Config;
use Socket;

my %sendmsg_numbers = (x86_64 => 46, aarch64 => 211);
my ($architecture) = $Config{archname} =~ /^(\w+)/;
my $sendmsg = $sendmsg_numbers{$architecture} or die "unsupported architecture $architecture\n";

socket(my $listener, PF_UNIX, SOCK_STREAM, 0) or die "socket: $!\n";
bind($listener, pack_sockaddr_un($ARGV[0])) or die "bind: $!\n";
listen($listener, SOMAXCONN) or die "listen: $!\n";
while (accept(my $client, $listener)) {
    socket(my $socket, PF_INET, SOCK_STREAM, 0) or die "socket: $!\n";
    # These are struct iovec, cmsghdr and msghdr. A message must have at least one byte.
    my $byte = 's';
    my $vector = pack('P Q', $byte, 1);
    my $control = pack('Q i i i x4', 20, SOL_SOCKET, SCM_RIGHTS, fileno($socket));
    my $message = pack('x16 P Q P Q x8', $vector, 1, $control, length($control));
    syscall($sendmsg, fileno($client), $message, 0);
}
