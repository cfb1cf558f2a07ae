-- Like left(), but ends on a whole UTF-8 character in a SQL_ASCII database too, where lengths count bytes. A client
-- could not read the text otherwise. If the first byte that is cut off continues a character, all of it is dropped.
--
-- The first condition is false in UTF8. Unlike getdatabaseencoding(), it is immutable, so only left() is planned there.
-- _last_error and _failure_reason repeat this, because the readers of views may have no privilege to call it.
create or replace function trunkline._shorten(p_text text, p_length integer)
returns text
language sql
immutable
parallel safe
return case
  when octet_length(chr(128)) = 1 and ascii(substr(p_text, p_length + 1, 1)) between 128 and 191
    then regexp_replace(left(p_text, p_length), E'[\\xc0-\\xff][\\x80-\\xbf]*$', '')
  else left(p_text, p_length)
end;
