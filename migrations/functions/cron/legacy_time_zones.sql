-- Returns the name under which PostgreSQL finds a zone. Some operating systems leave out the files of the time zone
-- database's legacy names, although Node.js still reports many of them. Those are read under their current names.
create or replace function trunkline._installed_time_zone(p_time_zone text)
returns text
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_current constant text := '{
    "africa/asmera": "Africa/Asmara", "africa/timbuktu": "Africa/Bamako",
    "america/argentina/comodrivadavia": "America/Argentina/Catamarca", "america/atka": "America/Adak",
    "america/buenos_aires": "America/Argentina/Buenos_Aires", "america/catamarca": "America/Argentina/Catamarca",
    "america/coral_harbour": "America/Atikokan", "america/cordoba": "America/Argentina/Cordoba",
    "america/ensenada": "America/Tijuana", "america/fort_wayne": "America/Indiana/Indianapolis",
    "america/godthab": "America/Nuuk", "america/indianapolis": "America/Indiana/Indianapolis",
    "america/jujuy": "America/Argentina/Jujuy", "america/knox_in": "America/Indiana/Knox",
    "america/louisville": "America/Kentucky/Louisville", "america/mendoza": "America/Argentina/Mendoza",
    "america/montreal": "America/Toronto", "america/nipigon": "America/Toronto",
    "america/pangnirtung": "America/Iqaluit", "america/porto_acre": "America/Rio_Branco",
    "america/rainy_river": "America/Winnipeg", "america/rosario": "America/Argentina/Cordoba",
    "america/santa_isabel": "America/Tijuana", "america/shiprock": "America/Denver",
    "america/thunder_bay": "America/Toronto", "america/virgin": "America/St_Thomas",
    "america/yellowknife": "America/Edmonton", "antarctica/south_pole": "Antarctica/McMurdo",
    "asia/ashkhabad": "Asia/Ashgabat", "asia/calcutta": "Asia/Kolkata", "asia/choibalsan": "Asia/Ulaanbaatar",
    "asia/chongqing": "Asia/Shanghai", "asia/chungking": "Asia/Shanghai", "asia/dacca": "Asia/Dhaka",
    "asia/harbin": "Asia/Shanghai", "asia/istanbul": "Europe/Istanbul", "asia/kashgar": "Asia/Urumqi",
    "asia/katmandu": "Asia/Kathmandu", "asia/macao": "Asia/Macau", "asia/rangoon": "Asia/Yangon",
    "asia/saigon": "Asia/Ho_Chi_Minh", "asia/tel_aviv": "Asia/Jerusalem", "asia/thimbu": "Asia/Thimphu",
    "asia/ujung_pandang": "Asia/Makassar", "asia/ulan_bator": "Asia/Ulaanbaatar", "atlantic/faeroe": "Atlantic/Faroe",
    "atlantic/jan_mayen": "Europe/Berlin", "australia/act": "Australia/Sydney",
    "australia/canberra": "Australia/Sydney", "australia/currie": "Australia/Hobart",
    "australia/lhi": "Australia/Lord_Howe", "australia/north": "Australia/Darwin", "australia/nsw": "Australia/Sydney",
    "australia/queensland": "Australia/Brisbane", "australia/south": "Australia/Adelaide",
    "australia/tasmania": "Australia/Hobart", "australia/victoria": "Australia/Melbourne",
    "australia/west": "Australia/Perth", "australia/yancowinna": "Australia/Broken_Hill",
    "brazil/acre": "America/Rio_Branco", "brazil/denoronha": "America/Noronha", "brazil/east": "America/Sao_Paulo",
    "brazil/west": "America/Manaus", "canada/atlantic": "America/Halifax", "canada/central": "America/Winnipeg",
    "canada/eastern": "America/Toronto", "canada/mountain": "America/Edmonton",
    "canada/newfoundland": "America/St_Johns", "canada/pacific": "America/Vancouver",
    "canada/saskatchewan": "America/Regina", "canada/yukon": "America/Whitehorse", "cet": "Europe/Brussels",
    "chile/continental": "America/Santiago", "chile/easterisland": "Pacific/Easter", "cst6cdt": "America/Chicago",
    "cuba": "America/Havana", "eet": "Europe/Athens", "egypt": "Africa/Cairo", "eire": "Europe/Dublin",
    "est": "America/Panama", "est5edt": "America/New_York", "etc/gmt+0": "Etc/GMT", "etc/gmt-0": "Etc/GMT",
    "etc/gmt0": "Etc/GMT", "etc/greenwich": "Etc/GMT", "etc/uct": "Etc/UTC", "etc/universal": "Etc/UTC",
    "etc/zulu": "Etc/UTC", "europe/belfast": "Europe/London", "europe/kiev": "Europe/Kyiv",
    "europe/nicosia": "Asia/Nicosia", "europe/tiraspol": "Europe/Chisinau", "europe/uzhgorod": "Europe/Kyiv",
    "europe/zaporozhye": "Europe/Kyiv", "gb": "Europe/London", "gb-eire": "Europe/London", "gmt": "Etc/GMT",
    "gmt+0": "Etc/GMT", "gmt-0": "Etc/GMT", "gmt0": "Etc/GMT", "greenwich": "Etc/GMT", "hongkong": "Asia/Hong_Kong",
    "hst": "Pacific/Honolulu", "iceland": "Atlantic/Reykjavik", "iran": "Asia/Tehran", "israel": "Asia/Jerusalem",
    "jamaica": "America/Jamaica", "japan": "Asia/Tokyo", "kwajalein": "Pacific/Kwajalein", "libya": "Africa/Tripoli",
    "met": "Europe/Brussels", "mexico/bajanorte": "America/Tijuana", "mexico/bajasur": "America/Mazatlan",
    "mexico/general": "America/Mexico_City", "mst": "America/Phoenix", "mst7mdt": "America/Denver",
    "navajo": "America/Denver", "nz": "Pacific/Auckland", "nz-chat": "Pacific/Chatham",
    "pacific/enderbury": "Pacific/Kanton", "pacific/johnston": "Pacific/Honolulu", "pacific/ponape": "Pacific/Pohnpei",
    "pacific/samoa": "Pacific/Pago_Pago", "pacific/truk": "Pacific/Chuuk", "pacific/yap": "Pacific/Chuuk",
    "poland": "Europe/Warsaw", "portugal": "Europe/Lisbon", "prc": "Asia/Shanghai", "pst8pdt": "America/Los_Angeles",
    "roc": "Asia/Taipei", "rok": "Asia/Seoul", "singapore": "Asia/Singapore", "turkey": "Europe/Istanbul",
    "uct": "Etc/UTC", "universal": "Etc/UTC", "us/alaska": "America/Anchorage", "us/aleutian": "America/Adak",
    "us/arizona": "America/Phoenix", "us/central": "America/Chicago", "us/east-indiana": "America/Indiana/Indianapolis",
    "us/eastern": "America/New_York", "us/hawaii": "Pacific/Honolulu", "us/indiana-starke": "America/Indiana/Knox",
    "us/michigan": "America/Detroit", "us/mountain": "America/Denver", "us/pacific": "America/Los_Angeles",
    "us/samoa": "Pacific/Pago_Pago", "w-su": "Europe/Moscow", "wet": "Europe/Lisbon", "zulu": "Etc/UTC"
  }'::jsonb ->> lower(p_time_zone collate "C");
begin
  if v_current is null then
    return p_time_zone;
  end if;
  begin
    if trunkline._local_time(v_current, 'epoch') is not null then
      return v_current;
    end if;
  exception when invalid_parameter_value then
    -- The zone files are older than the current name.
    null;
  end;
  return p_time_zone;
end
$$;
