"""Encode and decode the dqlite protocol, without sockets, clocks or logging.

    framing   cuts the byte stream into frames, and makes frames
    messages  every request and response, declared as a table of fields
    records   turns such a table into an encoder and a decoder
    values    texts, blobs, the other values of SQL, and the parameters of statements
    rows      the pages of a result set; row_values has the loop that decodes each row
    files     the body of a database dump, decoded as it arrives

A message that the protocol cannot express raises LocalProtocolError. An invalid message from the peer raises
RemoteProtocolError. driver/node/ does the I/O: it sends what is encoded here, and feeds in what it receives.
"""
