"""Words of which most headers have one, and few values do."""

from __future__ import annotations

import re

_BY_LANGUAGE = {
    "English": """account action active address age album amount answer artist author balance body brand category city
        class code col color colour column comment company content cost count country created currency customer data
        date day department description detail domain duration email end event field file filename first firstname
        gender genre group header host hostname id index info ip isbn item job key kind label lang language last
        lastname level line link location login mail message model month name no note nr number order owner parent
        password path person phone place position price product qty quantity question rank rating reason region remark
        result role score sex size sku source species start state status street subject summary surname tag target task
        team term text time timestamp title total town type unit updated url user username uuid val value version
        weight word year zip""",
    "German, Dutch": """abteilung achternaam adres adresse antwort artikel autor bemerkung beschreibung bezeichnung
        datum firma frage kategorie kunde land naam nachname nummer omschrijving ort plaats plz produkt stadt strasse
        straße titel vorname voornaam wert wohnort woonplaats""",
    "French": "auteur catégorie client libellé nom pays prenom prénom produit réponse société titre valeur ville",
    "Spanish, Portuguese, Italian": """apellido categoria categoría cidade citta città ciudad cliente cognome descrição
        descripcion descripción descrizione dirección endereço indirizzo nombre nome paese pais país prodotto producto
        produto provincia sobrenome titolo titulo título valor""",
    "Nordic": "efternamn etternavn efternavn etunimi fornavn förnamn kaupunki namn navn nimi stad sukunimi",
    "Polish, Czech, Hungarian, Turkish": "imię jméno město miasto nazwa nazwisko název név příjmení soyad város şehir",
    "Russian, Ukrainian, Greek": """автор адрес город имя категория наименование название описание страна товар фамилия
        фио місто назва прізвище όνομα επώνυμο πόλη""",
    "Chinese, Japanese, Korean": "住所 名前 名称 国家 地址 城市 姓名 标题 氏名 都市 도시 이름 제목 주소",
    "Arabic, Hebrew, Hindi": "الاسم المدينة اسم שם עיר नाम शहर",
}
_USUAL = frozenset(word for words in _BY_LANGUAGE.values() for word in words.split())
_LAST = ("code", "date", "description", "id", "name", "number", "status", "title", "type")  # as in "Book Title"


def is_usual_name(text: str) -> bool:
    """Whether columns are often called so."""
    words = re.findall(r"[^\x00-@\[-`{-\x7f]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).lower())
    if not 0 < len(words) <= 3:
        return False
    return words[-1] in _LAST or all(word in _USUAL or word.removesuffix("s") in _USUAL for word in words)
