//! The socket calls that only Linux has, and what other systems do instead.

pub(crate) use calls::*;

#[cfg(all(target_os = "linux", not(portable)))]
mod calls {
    use std::cell::RefCell;
    use std::io;
    use std::mem::MaybeUninit;
    use std::net::{IpAddr, SocketAddr};
    use std::sync::LazyLock;
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
    use std::time::Duration;

    use nix::sys::socket::sockopt::IpBindAddressNoPort;
    use nix::sys::socket::{getsockopt, setsockopt};
    use rustix::event::PollFlags;
    use socket2::{Domain, SockRef, Socket, Type};
    use tokio::net::TcpStream;

    use self::names::{
        BufferLock, LocalPortRange, LongTcpInfo, ReceiveLowMark, TcpInfo, WindowClamp,
    };
    use crate::transport::TcpStatus;
    use crate::transport::expected_panic::catch_expected_panic;

    pub(crate) const IS_LINUX: bool = true;
    pub(crate) const PEER_CLOSED: PollFlags = PollFlags::RDHUP;

    pub(crate) fn is_gvisor() -> bool {
        // Every release of gVisor reports this kernel version.
        static IS_GVISOR: LazyLock<bool> = LazyLock::new(|| {
            rustix::system::uname().version() == c"#1 SMP Sun Jan 10 15:06:54 PST 2016"
        });
        *IS_GVISOR
    }

    /// A TCP socket that does not block.
    pub(crate) fn stream_socket(domain: Domain) -> io::Result<Socket> {
        Socket::new(domain, Type::STREAM.nonblocking(), None)
    }

    pub(crate) fn limit_unsent(socket: &TcpStream, bytes: usize) -> io::Result<()> {
        SockRef::from(socket).set_tcp_notsent_lowat(i32::try_from(bytes).unwrap_or(i32::MAX) as u32)
    }

    /// Sets the receive buffer of a socket before its handshake. Linux doubles the value (socket(7)).
    ///
    /// A buffer that is locked during the handshake can never grow far, and unlocking needs Linux 5.14.
    pub(crate) fn begin_with_receive_size(socket: &SockRef<'_>, size: usize) {
        if *CAN_UNLOCK && socket.set_recv_buffer_size(size / 2).is_ok() {
            let _ = setsockopt(&**socket, BufferLock, &0);
        }
    }

    /// Sets the source address. The port is left to `connect`, because a bound port serves no other destination.
    pub(crate) fn bind_without_port(socket: &Socket, ip: IpAddr) -> io::Result<()> {
        let _ = setsockopt(socket, IpBindAddressNoPort, &true);
        socket.bind(&SocketAddr::new(ip, 0).into())
    }

    /// Lets `connect` choose among even and odd ports alike. Otherwise Linux tries all even ones first, which takes
    /// milliseconds once they are taken. The system's range still applies. Before Linux 6.8, this has no effect.
    pub(crate) fn use_all_local_ports(socket: &Socket) {
        let (lowest, highest) = (1, u32::from(u16::MAX));
        let _ = setsockopt(socket, LocalPortRange, &(highest << 16 | lowest));
    }

    /// Whether [`begin_with_receive_size`] has an effect.
    pub(crate) fn can_choose_first_buffer() -> bool {
        *CAN_UNLOCK
    }

    /// Call this right after that handshake. Linux 6.1 enlarges a small buffer tenfold with the first bytes.
    pub(crate) fn keep_receive_size(socket: &TcpStream) {
        let _ = setsockopt(socket, BufferLock, &RECEIVE_LOCK);
    }

    pub(crate) fn fix_receive_size(
        socket: &TcpStream,
        is_distant: impl FnOnce() -> bool,
    ) -> Option<usize> {
        let size = SockRef::from(socket).recv_buffer_size().ok();
        // A system that emulates the option may answer with 0 or a negative number.
        let size = size.filter(|size| (1..=i32::MAX as usize).contains(size))?;
        match *CAN_UNLOCK {
            true => setsockopt(socket, BufferLock, &RECEIVE_LOCK).ok()?,
            // A fixed buffer could not grow beyond `rmem_max`.
            false if is_distant() || size / 2 > *RMEM_MAX => return None,
            false => SockRef::from(socket).set_recv_buffer_size(size / 2).ok()?,
        }
        Some(size)
    }

    /// SO_RCVBUF stops at `net.core.rmem_max`, often far below the sizes that the kernel itself chooses. Those
    /// are reached by a low-water mark, for which the kernel enlarges an unlocked buffer to at most twice the mark.
    pub(crate) fn resize_receive_buffer(socket: &TcpStream, size: usize) -> io::Result<()> {
        if size / 2 <= *RMEM_MAX || !*CAN_UNLOCK {
            SockRef::from(socket).set_recv_buffer_size(size / 2)?;
        } else {
            let mark = getsockopt(socket, ReceiveLowMark)?;
            setsockopt(socket, BufferLock, &0)?;
            setsockopt(socket, ReceiveLowMark, &(size / 2))?;
            setsockopt(socket, BufferLock, &RECEIVE_LOCK)?;
            setsockopt(socket, ReceiveLowMark, &mark)?;
        }
        Ok(setsockopt(socket, WindowClamp, &size)?)
    }

    #[cfg(test)]
    #[tokio::test]
    async fn a_buffer_that_grows_beyond_the_system_limit_keeps_its_mark() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap());
        let socket = socket.await.unwrap();
        wake_after(&socket, 5_000).unwrap();
        resize_receive_buffer(&socket, 2 * *RMEM_MAX + 2).unwrap();
        assert_eq!(getsockopt(&socket, ReceiveLowMark), Ok(5_000));
    }

    /// Discards up to `most` received bytes without copying them (tcp(7)).
    pub(crate) fn discard(socket: &TcpStream, most: usize) -> io::Result<usize> {
        thread_local! {
            /// Only its length matters. Nothing is written into it, so it takes no memory.
            static ROOM: RefCell<Box<[MaybeUninit<u8>]>> = RefCell::new(Box::new_uninit_slice(1 << 20));
        }
        ROOM.with_borrow_mut(|room| {
            let room = room.get_mut(..most).expect("at most one batch");
            SockRef::from(socket).recv_with_flags(room, nix::libc::MSG_TRUNC)
        })
    }

    /// Before 4.18, Linux neither acknowledges nor wakes in time while a mark is set. gVisor only stores the mark.
    pub(crate) fn wakes_at_mark() -> bool {
        static WAKES: LazyLock<bool> = LazyLock::new(|| {
            let system = rustix::system::uname();
            !is_gvisor() && version_of(&system.release().to_string_lossy()) >= Some((4, 18))
        });
        *WAKES
    }

    /// The first two numbers of a release such as `4.18.0-553.el8`.
    fn version_of(release: &str) -> Option<(u32, u32)> {
        let mut numbers = release.split(|it: char| !it.is_ascii_digit());
        Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    }

    #[test]
    fn releases_are_compared_by_their_numbers() {
        let releases = ["4.9.337", "4.18.0-553.el8", "6.1-rc1", "unknown"];
        let versions = [Some((4, 9)), Some((4, 18)), Some((6, 1)), None];
        assert_eq!(releases.map(version_of), versions);
    }

    pub(crate) fn wake_after(socket: &TcpStream, bytes: usize) -> io::Result<()> {
        Ok(setsockopt(socket, ReceiveLowMark, &bytes)?)
    }

    /// Linux keeps linear timeouts for as long as the peer answers with a closed window. But they apply only after the
    /// first slow start, which a loss does not end in BBR. Loopback has no congestion, and Reno is always available.
    pub(crate) fn resend_steadily(socket: &TcpStream) -> io::Result<()> {
        let socket = SockRef::from(socket);
        socket.set_tcp_thin_linear_timeouts(true)?;
        let replacement = steady_replacement(&socket.tcp_congestion()?);
        replacement.map_or(Ok(()), |name| socket.set_tcp_congestion(name))
    }

    fn steady_replacement(congestion_control: &[u8]) -> Option<&'static [u8]> {
        congestion_control.starts_with(b"bbr").then_some(b"reno")
    }

    /// A test with a socket shows this only on a host that uses BBR.
    #[test]
    fn only_bbr_is_replaced() {
        let replacements = [&b"bbr\0"[..], b"bbr2", b"cubic\0"].map(steady_replacement);
        assert_eq!(replacements, [Some(&b"reno"[..]), Some(b"reno"), None]);
    }

    /// Setting the idle time sends a keepalive probe at once. So many may be lost that a short outage ends nothing.
    pub(crate) fn probe(socket: &TcpStream) -> io::Result<()> {
        let probes = socket2::TcpKeepalive::new().with_time(Duration::from_secs(1));
        SockRef::from(socket).set_tcp_keepalive(&probes.with_retries(127))
    }

    pub(crate) fn status(socket: &TcpStream) -> TcpStatus {
        static IS_SHORTER: AtomicBool = AtomicBool::new(false);
        let Some(info) = unless_shorter(&IS_SHORTER, || getsockopt(socket, TcpInfo)) else {
            return TcpStatus::default();
        };
        let round_trip = match u32_at(&info, TCPI_MIN_RTT) {
            // The kernel has not measured one yet.
            u32::MAX => Duration::ZERO,
            microseconds => Duration::from_micros(microseconds.into()),
        };
        TcpStatus {
            round_trip,
            acknowledged: u64_at(&info, TCPI_BYTES_ACKED),
            segments_in_flight: u32_at(&info, TCPI_UNACKED),
            unsent: u32_at(&info, TCPI_NOTSENT_BYTES).into(),
            received: u64_at(&info, TCPI_BYTES_RECEIVED),
            data_segments: u32_at(&info, TCPI_DATA_SEGS_IN),
            since_data: Duration::from_millis(u32_at(&info, TCPI_LAST_DATA_RECV).into()),
            // The timeout doubles with each attempt, so it is about the sum of the earlier ones. It stops doubling while a
            // router or ARP reports that the host is unreachable.
            unanswered: match info[TCPI_RETRANSMITS] {
                0 => Duration::ZERO,
                attempts => {
                    let undoubled = u32::from(attempts.saturating_sub(info[TCPI_BACKOFF]));
                    Duration::from_micros(u32_at(&info, TCPI_RTO).into()) * (1 + undoubled)
                }
            },
        }
    }

    /// The peer's window without the bytes that are on their way.
    pub(crate) fn window(socket: &TcpStream) -> Option<usize> {
        let info = long_info(socket)?;
        let done = u64_at(&info, TCPI_BYTES_RETRANS) + u64_at(&info, TCPI_BYTES_ACKED);
        let in_flight = u64_at(&info, TCPI_BYTES_SENT).saturating_sub(done);
        let on_their_way = in_flight + u64::from(u32_at(&info, TCPI_NOTSENT_BYTES));
        Some(u64::from(u32_at(&info, TCPI_SND_WND)).saturating_sub(on_their_way) as usize)
    }

    pub(crate) fn busy_time(socket: &TcpStream) -> Option<Duration> {
        long_info(socket).map(|info| Duration::from_micros(u64_at(&info, TCPI_BUSY_TIME)))
    }

    fn long_info(socket: &TcpStream) -> Option<[u8; 232]> {
        static IS_SHORTER: AtomicBool = AtomicBool::new(false);
        unless_shorter(&IS_SHORTER, || getsockopt(socket, LongTcpInfo))
    }

    fn u32_at(info: &[u8], offset: usize) -> u32 {
        u32::from_ne_bytes(bytes_at(info, offset))
    }

    fn u64_at(info: &[u8], offset: usize) -> u64 {
        u64::from_ne_bytes(bytes_at(info, offset))
    }

    fn bytes_at<const N: usize>(info: &[u8], offset: usize) -> [u8; N] {
        *info
            .get(offset..)
            .and_then(<[u8]>::first_chunk)
            .expect("a field of tcp_info")
    }

    // The offsets of fields in `struct tcp_info` of linux/tcp.h. `TcpInfo` has those of Linux 4.6.
    const TCPI_RETRANSMITS: usize = 2;
    const TCPI_BACKOFF: usize = 4;
    const TCPI_RTO: usize = 8;
    const TCPI_UNACKED: usize = 24;
    const TCPI_LAST_DATA_RECV: usize = 52;
    const TCPI_BYTES_ACKED: usize = 120;
    const TCPI_BYTES_RECEIVED: usize = 128;
    const TCPI_NOTSENT_BYTES: usize = 144;
    const TCPI_MIN_RTT: usize = 148;
    const TCPI_DATA_SEGS_IN: usize = 152;
    // `LongTcpInfo` also has those of Linux 5.4.
    const TCPI_BUSY_TIME: usize = 168;
    const TCPI_BYTES_SENT: usize = 200;
    const TCPI_BYTES_RETRANS: usize = 208;
    const TCPI_SND_WND: usize = 228;

    /// Older kernels, qemu-user and some sandboxes answer with a shorter structure. nix panics at that, and the call
    /// cannot be made otherwise without `unsafe`. Such a system is asked only once.
    fn unless_shorter<T>(
        is_shorter: &AtomicBool,
        ask: impl FnOnce() -> nix::Result<T>,
    ) -> Option<T> {
        if is_shorter.load(Relaxed) {
            return None;
        }
        let answer = catch_expected_panic(ask);
        if answer.is_none() {
            is_shorter.store(true, Relaxed);
        }
        answer?.ok()
    }

    static CAN_UNLOCK: LazyLock<bool> = LazyLock::new(|| {
        let socket = Socket::new(Domain::UNIX, Type::STREAM, None);
        socket.is_ok_and(|socket| {
            let answer = catch_expected_panic(|| getsockopt(&socket, BufferLock));
            matches!(answer, Some(Ok(_)))
        })
    });

    static RMEM_MAX: LazyLock<usize> = LazyLock::new(|| {
        let socket = Socket::new(Domain::UNIX, Type::STREAM, None);
        let largest =
            socket.and_then(|it| it.set_recv_buffer_size(1 << 29).and(it.recv_buffer_size()));
        largest.map_or(0, |size| size / 2)
    });

    /// SOCK_RCVBUF_LOCK of linux/socket.h.
    const RECEIVE_LOCK: usize = 2;

    mod names {
        use nix::libc::{
            self, IPPROTO_IP, IPPROTO_TCP, SO_BUF_LOCK, SO_RCVLOWAT, SOL_SOCKET, TCP_INFO,
            TCP_WINDOW_CLAMP,
        };
        use nix::{getsockopt_impl, setsockopt_impl, sockopt_impl};

        /// From linux/in.h. It applies to IPv6 too.
        const IP_LOCAL_PORT_RANGE: libc::c_int = 51;

        sockopt_impl!(BufferLock, Both, SOL_SOCKET, SO_BUF_LOCK, usize);
        sockopt_impl!(
            LocalPortRange,
            SetOnly,
            IPPROTO_IP,
            IP_LOCAL_PORT_RANGE,
            u32
        );
        sockopt_impl!(ReceiveLowMark, Both, SOL_SOCKET, SO_RCVLOWAT, usize);
        sockopt_impl!(TcpInfo, GetOnly, IPPROTO_TCP, TCP_INFO, [u8; 160]);
        sockopt_impl!(LongTcpInfo, GetOnly, IPPROTO_TCP, TCP_INFO, [u8; 232]);
        sockopt_impl!(WindowClamp, SetOnly, IPPROTO_TCP, TCP_WINDOW_CLAMP, usize);
    }
}

/// The sizes of socket buffers are left to the system.
#[cfg(not(all(target_os = "linux", not(portable))))]
mod calls {
    use std::io::{self, ErrorKind};
    use std::net::{IpAddr, SocketAddr};

    use rustix::event::PollFlags;
    use socket2::{Domain, SockRef, Socket, Type};
    use tokio::net::TcpStream;

    pub(crate) use self::{
        unsupported as resize_receive_buffer, unsupported as limit_unsent,
        unsupported as wake_after, unsupported as discard,
    };
    use crate::transport::TcpStatus;

    pub(crate) const IS_LINUX: bool = false;
    pub(crate) const PEER_CLOSED: PollFlags = PollFlags::HUP;

    pub(crate) fn wakes_at_mark() -> bool {
        false
    }

    pub(crate) fn is_gvisor() -> bool {
        false
    }

    pub(crate) fn unsupported<T>(_: &TcpStream, _: usize) -> io::Result<T> {
        Err(ErrorKind::Unsupported.into())
    }

    pub(crate) fn probe(socket: &TcpStream) -> io::Result<()> {
        unsupported(socket, 0)
    }

    pub(crate) fn resend_steadily(socket: &TcpStream) -> io::Result<()> {
        unsupported(socket, 0)
    }

    pub(crate) fn begin_with_receive_size(_: &SockRef<'_>, _: usize) {}

    pub(crate) fn stream_socket(domain: Domain) -> io::Result<Socket> {
        let socket = Socket::new(domain, Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        Ok(socket)
    }

    pub(crate) fn bind_without_port(socket: &Socket, ip: IpAddr) -> io::Result<()> {
        socket.bind(&SocketAddr::new(ip, 0).into())
    }

    pub(crate) fn use_all_local_ports(_: &Socket) {}

    pub(crate) fn can_choose_first_buffer() -> bool {
        false
    }

    pub(crate) fn keep_receive_size(_: &TcpStream) {}

    pub(crate) fn fix_receive_size(_: &TcpStream, _: impl FnOnce() -> bool) -> Option<usize> {
        None
    }

    pub(crate) fn window(_: &TcpStream) -> Option<usize> {
        None
    }

    pub(crate) fn busy_time(_: &TcpStream) -> Option<std::time::Duration> {
        None
    }

    pub(crate) fn status(_: &TcpStream) -> TcpStatus {
        TcpStatus::default()
    }
}
